package node

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/hashicorp/go-hclog"

	"floe/cmd/node/internal/cli/clitest"
	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/transport/http/api"
)

// reloadable is an open node that has a configuration file.
type reloadable struct {
	t        *testing.T
	path     string
	reloader *reloader
	settings *liveSettings
}

func openReloadable(t *testing.T, fileFlag, content string, args ...string) *reloadable {
	n := &reloadable{t: t, path: clitest.WriteTemp(t, "settings", content)}
	std := clitest.Process()
	std.Err = t.Output()
	c := &command.Call{Flags: NewStartFlags()}
	c.Flags.Var(flagvalue.Text(""), "config", "")
	n.check(c.Flags.Parse(slices.Concat(clitest.FreePorts, args, []string{fileFlag, n.path, "--data", t.TempDir()})))
	_, err := applySettings(c.Flags, std)
	n.check(err)
	plan, err := loadIceConfig(t.Context(), std, c, c.Text("ice-config"))
	n.check(err)
	launches := planLaunches(c, plan)
	l := launches[0]
	n.check(l.configure(std))
	n.reloader = newReloader(std, c.Flags, plan, launches)
	n.settings = &liveSettings{flags: l.Flags}
	node, err := openNode(t.Context(), l.Launch, n.settings)
	n.check(err)
	t.Cleanup(node.Close)
	n.reloader.attach(l.Launch, n.settings)
	return n
}

func (n *reloadable) check(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *reloadable) write(content string) { n.check(os.WriteFile(n.path, []byte(content), 0o600)) }

// reload requires each text in the log or in the settings afterwards, and returns both.
func (n *reloadable) reload(want ...string) string {
	n.t.Helper()
	var got strings.Builder
	n.reloader.reload(n.t.Context(), hclog.New(&hclog.LoggerOptions{Output: &got}))
	fmt.Fprint(&got, n.settings.List())
	for _, text := range want {
		if !strings.Contains(got.String(), text) {
			n.t.Errorf("no %q in\n%s", text, &got)
		}
	}
	return got.String()
}

func TestReloadAppliesRuntimeSettingsAndNamesTheOthers(t *testing.T) {
	const atStart = "queue-events = 5\ntiming = 'wan'\n"
	n := openReloadable(t, "--config", atStart, "--stop-wait", "1m", "--id", "n1", "--insecure=false")
	n.check(n.settings.Set(api.Setting{Name: "queue-bytes", Value: "1MiB"}))
	n.write("log-level = 'debug'\nstop-wait = '1h'\nid = 'n2'\njoin-token = 'secret'\ninsecure = true\n")
	for range 2 {
		got := n.reload(`keys="join-token,timing"`, "{queue-events off}", "{stop-wait 1m}", "{queue-bytes 1MiB}")
		if strings.Contains(got, "secret") || !n.settings.node.Log().IsDebug() {
			t.Errorf("want the level debug, and no secret in\n%s", got)
		}
	}
	n.write(atStart)
	if got := n.reload("{queue-events 5}", "{log-level info}"); strings.Contains(got, "restart") {
		t.Errorf("the original file needs no restart:\n%s", got)
	}
}

func TestReloadOfAnUnusableFileChangesNothing(t *testing.T) {
	n := openReloadable(t, "--config", "queue-events = 5")
	for _, mistake := range []string{"timing = 'slow'", "timeing = 'lan'", "timing ="} {
		n.write("queue-events = 6\n" + mistake)
		n.reload("cannot reload", "{queue-events 5}")
	}
	n.check(os.Remove(n.path))
	n.reload("no such file", "{queue-events 5}")
	n.check(syscall.Mkfifo(n.path, 0o600))
	n.reload("not a regular file", "{queue-events 5}")
}

func TestReloadReadsIceProperties(t *testing.T) {
	const service = "IceStorm.TopicManager.Endpoints=tcp -h 127.0.0.1\n"
	n := openReloadable(t, "--ice-config", service, "--ice-property", "Ice.Warn.Connections=1", "--ice-property", "Ice.Nohup=1")
	n.write(service + "Floe.LogLevel=debug\nIceStorm.Flush.Timeout=5\n")
	n.reload("keys=IceStorm.Flush.Timeout\n", "{log-level debug}")
	n.write(service + "Floe.Timing=slow\n")
	n.reload("cannot reload", "{log-level debug}")
}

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
	"floe/cmd/node/internal/icebox"
	"floe/transport/http/api"
)

// reloadable is a node that has a configuration file.
type reloadable struct {
	t        *testing.T
	path     string
	reloader *reloader
	settings *liveSettings
}

func openReloadable(t *testing.T, fileFlag, content string, args ...string) *reloadable {
	n := planReloadable(t, fileFlag, content, slices.Concat(clitest.FreePorts, args)...)
	node, err := openNode(t.Context(), n.launch(), n.settings)
	n.check(err)
	t.Cleanup(node.Close)
	n.reloader.attach(n.launch(), n.settings)
	return n
}

// planReloadable opens no node, so its configuration can name any address.
func planReloadable(t *testing.T, fileFlag, content string, args ...string) *reloadable {
	n := &reloadable{t: t, path: clitest.WriteTemp(t, "settings", content)}
	std := clitest.Process()
	std.Err = t.Output()
	c := &command.Call{Flags: NewStartFlags()}
	c.Flags.Var(flagvalue.Text(""), "config", "")
	n.check(c.Flags.Parse(slices.Concat(args, []string{fileFlag, n.path, "--data", t.TempDir()})))
	_, err := applySettings(c.Flags, std)
	n.check(err)
	plan, err := loadIceConfig(t.Context(), std, c, c.Text("ice-config"))
	n.check(err)
	launches := planLaunches(c, plan)
	l := launches[0]
	n.check(l.configure(std))
	n.reloader = newReloader(std, c.Flags, plan, launches)
	n.settings = &liveSettings{flags: l.Flags}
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

// wantProblem reloads a content, and requires a problem with that part, or none if the part is "".
func (n *reloadable) wantProblem(content, part string) {
	n.t.Helper()
	n.write(content)
	n.reload()
	got := n.launch().Config.ReloadProblem()
	if (got == "") != (part == "") || !strings.Contains(got, part) {
		n.t.Errorf("after\n%s\nthe problem is %q, want %q", content, got, part)
	}
}

func (n *reloadable) launch() *icebox.Launch { return n.reloader.launches[0].Launch }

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

func TestReloadOfAnInvalidFileIsAProblemUntilItIsCorrected(t *testing.T) {
	n := planReloadable(t, "--config", "")
	for content, reason := range map[string]string{
		"allow-from = '10.0.6.0/33'":                    "10.0.6.0/33",
		"allow-from = 10.0.6.0/24":                      "cannot start this node",
		"allow-from = '10.0.6.0/24'\nlog-levl = 'info'": "log-levl",
	} {
		n.wantProblem(content, reason)
		n.wantProblem("", "")
	}

	n.check(os.Remove(n.path))
	n.check(syscall.Mkfifo(n.path, 0o600))
	n.reload("not a regular file")
	if got := n.launch().Config.ReloadProblem(); got != "" {
		t.Errorf("a pipe, which only a start can read, is a problem: %s", got)
	}
}

func TestReloadReadsIceProperties(t *testing.T) {
	const service = "IceStorm.TopicManager.Endpoints=tcp -h 127.0.0.1\n"
	n := openReloadable(t, "--ice-config", service, "--ice-property", "Ice.Warn.Connections=1", "--ice-property", "Ice.Nohup=1")
	n.write(service + "Floe.LogLevel=debug\nIceStorm.Flush.Timeout=5\n")
	n.reload("keys=IceStorm.Flush.Timeout\n", "{log-level debug}")
	n.write(service + "Floe.Timing=slow\n")
	n.reload("cannot reload", "{log-level debug}")
}

func TestReloadThatChangesWhoIsAdmittedIsAProblemUntilItIsUndone(t *testing.T) {
	const (
		exposed  = "bind = '10.0.0.1'; peer = '127.0.0.1:7400'; insecure = 'http'; "
		listed   = exposed + "allow-from = '10.0.0.0/16'; "
		ssl      = listed + "ice-ssl = ':10001'; ice-tls-cert = 'a'; ice-tls-key = 'b'; ice-tls-ca = 'c'; "
		tls      = "tls-cert = 'a'; tls-key = 'b'; tls-ca = 'c'; "
		pages    = "nats-ws = ':4223'; "
		twoSites = pages + "nats-ws-origins = ['https://a.example', 'https://b.example']; "
		anySite  = pages + "nats-ws-origins = '*'; "
	)
	with := func(settings, list string) string { return strings.Replace(settings, "10.0.0.0/16", list, 1) }
	for name, c := range map[string]struct{ before, after, want string }{
		"narrower range":        {listed, with(listed, "10.0.0.0/24"), "(allow-from has changed for ice, rmr, rmr-topics, rtg); restart floe"},
		"wider range":           {listed, with(listed, "10.0.0.0/8"), "(allow-from has changed for ice, "},
		"further range":         {listed, with(listed, "192.168.0.0/24,10.0.0.0/16"), "(allow-from has changed for ice, "},
		"own list":              {listed, with(listed, "10.0.0.0/16;rmr=10.0.0.7"), "(allow-from has changed for rmr)"},
		"first list":            {listed, with(listed, "10.0.0.0/16;http=10.0.0.0/8"), "(allow-from has changed for http)"},
		"removed list":          {with(listed, "10.0.0.0/16;rtg=10.0.0.0/8"), listed, "(allow-from has changed for rtg)"},
		"removed list of ssl":   {with(ssl, "10.0.0.0/16;ice-ssl=10.0.0.7"), ssl, "(allow-from has changed for ice-ssl; TLS has changed for ice-ssl)"},
		"new ice-allow":         {"", "ice-allow = 'change=none'", "(ice-allow has changed)"},
		"changed rmr-allow":     {"rmr-allow = '1=none'", "rmr-allow = '*=none'", "(rmr-allow has changed)"},
		"removed rules":         {"ice-allow = 'change=none'; rmr-allow = '*=none'", "", "(ice-allow has changed; rmr-allow has changed)"},
		"listener off":          {"", "ice = 'off'", "(the addresses have changed for ice)"},
		"listener on":           {listed, listed + "nats = ':4222'", "(the addresses have changed for nats)"},
		"listener omitted":      {listed, listed + "listeners = 'peer,http,ice,rmr,rmr-topics'", "(the addresses have changed for rtg)"},
		"listener on loopback":  {listed, listed + "ice = '127.0.0.1:10000'", "(the addresses have changed for ice)"},
		"wildcard address":      {listed, listed + "ice = '0.0.0.0:10000'", "(the addresses have changed for ice)"},
		"TLS on":                {"", tls, "(TLS has changed for peer, http)"},
		"TLS off":               {tls, tls + "insecure = 'http'", "(TLS has changed for http)"},
		"TLS for WebSocket":     {pages, pages + tls, "(TLS has changed for peer, nats-ws, http)"},
		"removed origin":        {twoSites, pages + "nats-ws-origins = 'https://a.example'", "(nats-ws-origins has changed)"},
		"first origins":         {pages, twoSites, "(nats-ws-origins has changed)"},
		"origins in place of *": {anySite, twoSites, "(nats-ws-origins has changed)"},
		"* in place of origins": {twoSites, anySite, "(nats-ws-origins has changed)"},
		"contradiction":         {listed, with(listed, "ice=10.0.0.7"), "cannot start this node; correct it and reload: --rmr"},

		"reordered ranges":  {with(listed, "10.0.0.0/16,10.1.0.7"), with(listed, "10.1.0.7/32, 10.0.0.0/16"), ""},
		"repeated range":    {listed, with(listed, "10.0.0.0/16,10.0.0.0/16"), ""},
		"equal own list":    {listed, with(listed, "10.0.0.0/16;rmr=10.0.0.0/16"), ""},
		"spaces in rules":   {"rmr-allow = '1,2=none'", "rmr-allow = '1, 2 = none'", ""},
		"respelled origins": {twoSites, pages + "nats-ws-origins = 'https://B.example:443, https://a.example/'", ""},
		"other settings":    {ssl, ssl + "timing = 'wan'", ""},
	} {
		t.Run(name, func(t *testing.T) {
			before, after := strings.ReplaceAll(c.before, "; ", "\n"), strings.ReplaceAll(c.after, "; ", "\n")
			n := planReloadable(t, "--config", before)
			n.wantProblem(after, c.want)
			n.wantProblem("unreadable =", "cannot start this node")
			n.wantProblem(before, "")
		})
	}
}

func TestReloadInPlaceOfIceBoxReportsChangedAccess(t *testing.T) {
	const (
		first   = "IceBox.Service.A=IceStormService,37:createIceStorm\nA.Transient=1\nA.TopicManager.Endpoints=tcp -h 127.0.0.1 -p 9000\n"
		publish = "A.Publish.Endpoints=tcp -p 9001\n"
		admin   = "Ice.Admin.InstanceName=box\nIce.Admin.Endpoints=tcp -p 9002\n"
	)
	n := planReloadable(t, "--ice-config", first+publish, "--icebox")
	n.wantProblem(first+publish+"Floe.AllowFrom=10.0.0.0/24", "(allow-from has changed for ice)")
	n.wantProblem(first+"A.Publish.Endpoints=tcp -h 127.0.0.1 -p 9001", "(the addresses have changed for ice)")
	n.wantProblem(strings.ReplaceAll(first+publish, "A", "B"), "lacks the service")
	n.wantProblem(first+publish+admin, "(the addresses have changed for ice)")
	n.wantProblem(publish+first, "")

	const local = first + "A.Publish.Endpoints=tcp -h 127.0.0.1 -p 9001\n"
	n = planReloadable(t, "--ice-config", local+admin, "--icebox")
	n.wantProblem(local+admin+"Floe.AllowFrom=10.0.0.0/24", "(allow-from has changed for ice)")
	n.wantProblem(local, "(the addresses have changed for ice)")
}

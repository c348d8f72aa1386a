package node

import (
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/clitest"
	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/server"
	"floe/scripts/floetest/needs"
	iceconfig "floe/transport/ice/config"
)

const (
	twoAdapters = "IceStorm.TopicManager.Endpoints=default -p 1\nIceStorm.Publish.Endpoints=default -p 2\n"
	replicaOne  = twoAdapters + "IceStorm.NodeId=1\nIceStorm.Node.Endpoints=tcp -p 4\nIceStorm.LMDB.Path=db\n" +
		"IceStorm.Nodes.0=n:tcp -p 3\nIceStorm.Nodes.1=n:tcp -h 127.0.0.2 -p 4\nIceStorm.Nodes.2=n:tcp -p 5\n"
)

func TestIcePropertiesSetStartFlags(t *testing.T) {
	t.Chdir(t.TempDir()) // an existing ./floe-data changes the result
	existing := filepath.Dir(clitest.WriteTemp(t, "identity.json", "{}"))
	for _, tt := range []struct{ text, args, want string }{
		{"Ice.Connection.Client.IdleTimeout=10\nIce.Connection.Server.IdleTimeout=0\nIceStorm.Publish.Connection.IdleTimeout=20\nIce.Default.Timeout=1000", "", "ice-heartbeat=5s ice-read-timeout=1m ice=:10000"},
		{"Ice.Connection.Client.IdleTimeout=600\nIceStorm.Publish.Endpoints=tcp -p 9 -t 90000", "", "ice-heartbeat=25s ice-read-timeout=1m30s"},
		{"IceStorm.Discard.Interval=5\nIceStorm.Send.Timeout=1500\nIceStorm.Send.QueueSizeMax=7\nIce.MessageSizeMax=2048", "",
			"discard-interval=5s send-timeout=1.5s queue-events=7 queue-policy=remove-subscriber message-size-max=2048KiB"},
		{"IceStorm.Send.QueueSizeMax=7\nIceStorm.Send.QueueSizeMaxPolicy=DropEvents", "", "queue-events=7 queue-policy=drop-oldest"},
		{"IceStorm.Send.Timeout=-1\nIceStorm.Send.QueueSizeMax=-1\nIceStorm.Flush.Timeout=soon", "", "send-timeout=1m queue-events=off flush-interval=1s"},
		{"IceStorm.Discard.Interval=0", "", "discard-interval=1ms"},
		{"IceStorm.Discard.Interval=soon", "", "discard-interval=1m"},
		{"IceStorm.Flush.Timeout=50\nIceStorm.InstanceName=X", "--flush-interval=3s", "flush-interval=3s ice-instance=X"},
		{"IceStorm.Flush.Timeout=50\nFloe.FlushInterval=2s\nFloe.log-level=warn\nFloe.Insecure=1", "", "flush-interval=2s log-level=warn insecure=peer,http"},
		{twoAdapters, "", "ice=off peer=:7400 http=:7480 rtg=:4561 data=./floe-data"},
		{twoAdapters, "--icebox", "ice=off peer=127.0.0.1:0 http=127.0.0.1:0 rmr=off rmr-topics=off rtg=off data=IceStorm/floe"},
		{twoAdapters + "Ice.Default.Protocol=ssl", "--icebox", "http=off"},
		{twoAdapters + "IceStorm.Publish.Endpoints=ssl -p 2", "--icebox", "http=off"},
		{replicaOne, "", "peer=127.0.0.2:4 id=node1 data=db/floe-1 http=127.0.0.1:0"},
		{replicaOne + "IceStorm.Node.Endpoints=tcp -h 127.0.0.3 -p 4:tcp -h 127.0.0.2 -p 4", "", "peer=127.0.0.2:4"},
		{replicaOne + "IceStorm.Node.Endpoints=ws -p 4:tcp -p 9:tcp -p 4", "", "peer=127.0.0.2:4"},
		{replicaOne + "IceStorm.Node.Endpoints=tcp -h 127.0.0.3 -p 4:tcp -h 127.0.0.4 -p 4", "", "peer=127.0.0.3:4"},
		{replicaOne, "--join=127.0.0.1:7400", "peer=:7400 id= data=./floe-data"},
		{replicaOne, "--data=" + existing, "peer=:7400 id= http=:7480"},
	} {
		c := &command.Call{Flags: pflag.NewFlagSet("start", pflag.ContinueOnError)}
		startFlags(c.Flags)
		if err := c.Flags.Parse(strings.Fields(tt.args)); err != nil {
			t.Fatal(err)
		}
		plan, err := loadIceConfig(t.Context(), command.Process{}, c, clitest.WriteTemp(t, "config", tt.text))
		if err != nil {
			t.Fatal(err)
		}
		l := &command.Call{Flags: planLaunches(c, plan)[0].Flags}
		for want := range strings.FieldsSeq(tt.want) {
			if flag, value, _ := strings.Cut(want, "="); l.Text(flag) != value || plan.Err() != nil {
				t.Errorf("%q %s: --%s is %q, want %q; %v", tt.text, tt.args, flag, l.Text(flag), value, plan.Err())
			}
		}
	}
}

// floe config check and floe start give the same reason.
func TestUnsupportedIceConfigIsRefused(t *testing.T) {
	for more, want := range map[string]string{
		"IceSSL.Ciphers=HIGH":               "line 3: IceSSL.Ciphers",
		"Ice.Default.Protocol=ssl":          "set IceSSL.CertFile",
		"Floe.IceWs=192.0.2.1:3":            "--allow-from",
		"Floe.Http=192.0.2.1:3":             "--insecure",
		"Floe.Peer=192.0.2.1:3":             "--insecure",
		"Floe.ServiceAt=here":               "not HOST:PORT",
		"Floe.AlowFrom=10.0.0.0/8":          "Floe.AlowFrom",
		"Floe.IcePublished=nat:1":           "PublishedEndpoints",
		"IceBox.Service.Other=Other:create": "IceBox.Service.Other",
		"IceStorm.NodeId=0":                 "Floe.Join and Floe.BootstrapExpect",
		"IceStorm.TopicManager.Endpoints=":  "Endpoints is missing",

		"Floe.IceWs=127.0.0.1:3\nIceStorm.Publish.AllowedOrigins=http://a": "do not check origins",
	} {
		file := clitest.WriteTemp(t, "config", twoAdapters+more)
		if code, out, _ := clitest.RunCancelled(t, nil, "config", "check", file); code != 1 || !strings.Contains(out, want) {
			t.Fatalf("check %s: exit %d: %s", more, code, out)
		}
		if code, _, errs := clitest.RunCancelled(t, map[string]string{"ICE_CONFIG": file}); code != 2 || !strings.Contains(errs, want) {
			t.Errorf("start %s: exit %d: %s", more, code, errs)
		}
	}
}

func TestOnlyIceBoxModeListensBeyondLoopbackWithoutAllowFrom(t *testing.T) {
	for _, line := range []string{
		"Ice.Default.Host=192.0.2.1", "Ice.Default.Host=0.0.0.0", "Ice.Admin.Endpoints=ws -h 192.0.2.1",
	} {
		file := clitest.WriteTemp(t, "config", twoAdapters+line)
		if code, out, errs := clitest.RunCancelled(t, nil, "config", "check", file); code != 0 {
			t.Errorf("%s in place of icebox: exit %d: %s%s", line, code, out, errs)
		}
		code, _, errs := clitest.RunCancelled(t, nil, "start", "--ice-config", file, "--data", t.TempDir())
		if code != 2 || !strings.Contains(errs, "--allow-from") {
			t.Errorf("%s with floe start: exit %d: %s", line, code, errs)
		}
	}
}

func TestIceBoxListensOnEveryAddressOfHostName(t *testing.T) {
	needs.Loopback(t)
	older := filepath.Dir(clitest.WriteTemp(t, "identity.json", "{}"))
	lookUp := func(string) ([]netip.Addr, error) { // the second is another machine's
		return []netip.Addr{
			netip.MustParseAddr("127.0.0.2"), netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("127.0.0.3"),
		}, nil
	}
	for _, tt := range []struct{ endpoint, args, want string }{
		{"tcp -h name -p 1", "--icebox", "127.0.0.2 127.0.0.3"},
		{"tcp -h name", "--icebox", "127.0.0.2"},
		{"tcp -h name -p 1", "--icebox --data=" + older, "127.0.0.2"},
		{"tcp -h name -p 1", "", "127.0.0.2"},
	} {
		c := &command.Call{Flags: pflag.NewFlagSet("start", pflag.ContinueOnError)}
		startFlags(c.Flags)
		plan, err := iceconfig.Load(iceconfig.Input{
			Args: []string{"--IceStorm.TopicManager.Endpoints=" + tt.endpoint}, LookUp: lookUp,
		})
		if err := errors.Join(err, c.Flags.Parse(strings.Fields(tt.args))); err != nil {
			t.Fatal(err)
		}
		var got []string
		var config server.Config
		planLaunches(c, plan)[0].Complete(&config)
		for _, e := range config.IceService.Manager.Endpoints {
			got = append(got, e.IP.String())
		}
		if strings.Join(got, " ") != tt.want {
			t.Errorf("%s with %q listens on %s, want %s", tt.endpoint, tt.args, got, tt.want)
		}
	}
}

func TestDatabaseOfIce36IsReported(t *testing.T) {
	t.Chdir(t.TempDir())
	freeze, empty := filepath.Dir(clitest.WriteTemp(t, "subscribers", "")), t.TempDir()
	const home = "Freeze.DbEnv.IceStorm.DbHome="
	for _, tt := range []struct {
		lines, want string
		code        int
	}{
		{home + freeze, "refused: " + freeze + " holds a database of Ice 3.6", 1},
		{"IceStorm.LMDB.Path=" + freeze, "icestormdb --import", 1},
		{"IceStorm.LMDB.Path=" + empty + "\n" + home + freeze, "icestormdb --import", 1},
		{home + empty, "keeps its data in " + filepath.Join(empty, "floe"), 0},
		{"IceBox.Service.IceStorm=IceStormService,36:createIceStorm", "Ice 3.6 or older is not imported", 0},
		{home + freeze + "\nIceStorm.Transient=1", "floe can start", 0},
	} {
		code, out, errs := clitest.RunCancelled(t, nil, "config", "check", clitest.WriteTemp(t, "config", twoAdapters+tt.lines))
		if code != tt.code || !strings.Contains(out, tt.want) {
			t.Errorf("%s: exit %d: %s%s, want exit %d and %q", tt.lines, code, out, errs, tt.code, tt.want)
		}
	}
	// v0.3.0 ignored the property, and its node must find its data again.
	if err := os.MkdirAll("IceStorm", 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(filepath.Dir(clitest.WriteTemp(t, "identity.json", "{}")), "IceStorm/floe"); err != nil {
		t.Fatal(err)
	}
	code, out, _ := clitest.RunCancelled(t, nil, "config", "check", clitest.WriteTemp(t, "config", twoAdapters+home+freeze))
	if code != 0 || !strings.Contains(out, "keeps its data in IceStorm/floe") {
		t.Errorf("with existing data: exit %d: %s", code, out)
	}
}

func TestLeftoverDbHomeIsInUseOnlyWhileItHoldsTheState(t *testing.T) {
	t.Chdir(t.TempDir())
	const lines = "IceBox.Service.IceStorm=IceStormService,37:createIceStorm\nFreeze.DbEnv.IceStorm.DbHome="
	for file, want := range map[string]string{"other": "DbHome: irrelevant", "floe/identity.json": "DbHome: honoured: in use"} {
		home := clitest.WriteTree(t, map[string]string{file: "{}"})
		code, out, errs := clitest.RunCancelled(t, nil, "config", "check", clitest.WriteTemp(t, "config", twoAdapters+lines+home))
		if code != 0 || !strings.Contains(out, want) {
			t.Errorf("with %s: exit %d: %s%s, want %q", file, code, out, errs, want)
		}
	}
}

func TestConfigCheckFindsMistakes(t *testing.T) {
	corrupt := clitest.WriteTemp(t, "data.mdb", "not a database")
	for line, want := range map[string]string{
		"IceStorm.LMDB.Path=" + corrupt + ".missing":  "not an existing directory",
		"IceStorm.LMDB.Path=" + corrupt:               "would not start",
		"IceStorm.LMDB.Path=" + filepath.Dir(corrupt): "would not start",
		"IceSSL.TrustOnly.Server.Typo.Publish=CN=a":   "restricts nothing",
	} {
		if _, out, errs := clitest.RunContext(t.Context(), nil, "config", "check", clitest.WriteTemp(t, "config", twoAdapters+line)); !strings.Contains(out, want) {
			t.Errorf("%s: no %q in %s%s", line, want, out, errs)
		}
	}
}

func TestSendTimeoutFlagOverridesTheLimitsOfTheFile(t *testing.T) {
	for lines, want := range map[string]time.Duration{
		"": time.Minute, "IceStorm.Send.Timeout=1000": time.Minute, "IceStorm.Send.Timeout=-1\nFloe.SendTimeout=1s": 0,
	} {
		if got := completed(t, twoAdapters+lines).IceService.Timeouts.Silence; got != want {
			t.Errorf("%q: the limit of silence is %v, want %v", lines, got, want)
		}
	}
}

func TestNodeKeepsTheDataDirectoryOfTheOtherPrefix(t *testing.T) {
	t.Chdir(t.TempDir())
	const text = twoAdapters + "IceBox.Service.Bus=IceStormService,38:createIceStorm\nBus.LMDB.Path=old"
	for _, want := range []string{"IceStorm/floe", "old/floe"} {
		if got := completed(t, text).DataDir; got != want {
			t.Errorf("data in %s, want %s", got, want)
		}
		if err := errors.Join(os.MkdirAll("old/floe", 0o700), os.WriteFile("old/floe/identity.json", nil, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
}

// completed returns the Config of a node that runs in place of icebox with the given properties.
func completed(t *testing.T, text string) server.Config {
	t.Helper()
	c := &command.Call{Flags: NewStartFlags()}
	plan, err := iceconfig.Load(iceconfig.Input{Files: clitest.WriteTemp(t, "config", text)})
	if err := errors.Join(err, c.Flags.Set("icebox", "true")); err != nil {
		t.Fatal(err)
	}
	l := planLaunches(c, plan)[0]
	config := ConfigOf(l.Flags)
	l.Complete(&config)
	return config
}

package node

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/clitest"
	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/server"
)

func optionsOf(t *testing.T, args ...string) (server.Config, error) {
	t.Helper()
	flags := pflag.NewFlagSet("start", pflag.ContinueOnError)
	startFlags(flags)
	if err := flags.Parse(args); err != nil {
		t.Fatal(err)
	}
	return startConfig(flags, command.Process{Env: clitest.NoEnv})
}

// No listener may be reachable from other hosts unless a flag explicitly allows it.
func TestSafeByDefault(t *testing.T) {
	tests := []struct {
		args string
		want string // expected part of the error, or "" for success
	}{
		{"", ""},
		{"--bind 127.9.9.9", ""},
		{"--bind ::1", ""},
		{"--bind 10.0.0.1", "--insecure=peer"},
		{"--bind 0.0.0.0 --insecure=http", "--insecure=peer"},
		{"--bind 0.0.0.0 --insecure=peer", "--insecure=http"},
		{"--bind 10.0.0.1 --insecure", "--allow-from"},
		{"--bind 10.0.0.1 --insecure --ice off", "--rmr 10.0.0.1:4560"},
		{"--bind 10.0.0.1 --insecure --ice off --rmr off --rmr-topics off", "--rtg 10.0.0.1:4561"},
		{"--bind 10.0.0.1 --insecure --ice off --rmr off --rmr-topics off --rtg off", ""},
		{"--nbi 10.0.0.1:3800", "--allow-from"},
		{"--bind 10.0.0.1 --insecure --allow-from 10.0.0.0/8", ""},
		{"--bind 10.0.0.1 --allow-from 10.0.0.0/8", "--insecure=peer"},
		{"--ice [::]:10000", "--allow-from"},
		{"--ice-ws 10.0.0.1:1", "--allow-from"},
		{"--http 10.0.0.1:1", "--insecure=http"},
		{"--http 10.0.0.1:1", "floe cert makes them"},
		{"--metrics 10.0.0.1:1", "--allow-from"},
		{"--bind 10.0.0.1 --allow-from 10.0.0.0/8 --tls-cert c --tls-key k --tls-ca a", ""},
		{"--bind 10.0.0.1 --tls-cert c --tls-key k --tls-ca a", "--allow-from"},
		{"--tls-cert c --tls-ca a", "--tls-key go together"},
		{"--tls-cert c --tls-key k", "--tls-cert needs --tls-ca"},
		{"--tls-ca a", "--tls-cert needs --tls-ca"},
		{"--ice-tls-key k", "--ice-tls-key go together"},
		{"--ice-ssl :1", "--ice-tls-cert"},
		{"--ice-ssl :1 --ice-tls-cert c --ice-tls-key k", ""},
		{"--ice-ssl :1 --tls-cert c --tls-key k --tls-ca a", ""},
		{"--ice-allow change=cert", "--ice-tls-ca"},
		{"--ice-allow change=cert --ice-ssl :1 --ice-tls-cert c --ice-tls-key k", "--ice-tls-ca"},
		{"--ice-allow change=cert --ice-ssl :1 --ice-tls-cert c --ice-tls-key k --ice-tls-ca a", ""},
		{"--ice-allow alter=any", "neither an operation of IceStorm"},
		{"--rmr-allow 100=any;*=10.0.0.0/8", ""},
		{"--rmr-allow RIC_SUB_REQ=any", "--rmr-allow: rule \"RIC_SUB_REQ=any\": \"RIC_SUB_REQ\" must be a message type"},
		{"--rmr-allow 1-9=any;5=none", "--rmr-allow: 5 is named twice"},
		{"--clusters-ca f", "--clusters-ca needs --tls-cert"},
		{"--join 127.0.0.1:1 --join-token t --join-token-file f", "--join-token and --join-token-file"},
	}
	for _, tt := range tests {
		_, err := optionsOf(t, strings.Fields(tt.args)...)
		if tt.want == "" && err != nil || tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want) || command.ExitCode(err) != 2) {
			t.Errorf("%s: got %v, want %q", tt.args, err, tt.want)
		}
	}
}

func TestFlagsFillTheConfig(t *testing.T) {
	c, err := optionsOf(t, "--join", "a:1, b:2", "--non-voter", "--queue-bytes", "2KiB", "--snapshot-threshold", "7", "--allow-from", "10.0.0.0/8")
	got := fmt.Sprintln(c.Join, c.NonVoter, c.QueueBytes, c.SnapshotThreshold, c.AllowFrom, c.QueueEvents, c.AutoRemove, c.StopTimeout,
		c.Bind, c.Listen["ice"], c.Listen["peer"], c.Listen["http"], c.Listen["ice-ws"])
	if want := "[a:1 b:2] true 2048 7 [10.0.0.0/8] 0 0s 10s 127.0.0.1 :10000 :7400 :7480 off\n"; err != nil || got != want {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}

func TestPlainTextDescribesAllowedRanges(t *testing.T) {
	plain := map[string][]string{"rmr": {}, "peer": {"0.0.0.0/0", "::/0"}, "ice": {"10.0.0.0/8", "fd00::/8"}}
	for name, want := range map[string]string{"http": "", "rmr": "  plain, this machine only", "peer": "  plain, anybody", "ice": "  plain, loopback and 10.0.0.0/8, fd00::/8"} {
		if got := PlaintextNote(plain, name); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

func TestStartHasAllDocumentedFlags(t *testing.T) {
	const all = `data id bind advertise peer ice ice-ssl ice-ws ice-wss nats nats-ws nats-ws-origins rmr rmr-topics rtg nbi http ice-published rmr-published
		rtg-published nats-published nats-max-connections nats-max-per-address max-connections max-per-address
		nbi-config allow-from insecure non-voter join join-token join-token-file bootstrap-expect flush-interval discard-interval send-timeout queue-events
		queue-memory spool-dir spool-bytes spool-sync queue-bytes queue-policy message-size-max timing disk-stall snapshot-threshold snapshot-interval auto-remove auto-remove-min
		ice-instance ice-locator ice-adapter-id ice-config seed-routes probe refuse-reserved rtg-chunk app-expire log-level
		log-format tls-cert tls-key tls-ca ice-tls-cert ice-tls-key ice-tls-ca gossip-key-file`
	flags := pflag.NewFlagSet("start", pflag.ContinueOnError)
	startFlags(flags)
	for _, name := range strings.Fields(all) {
		if flags.Lookup(name) == nil {
			t.Errorf("no flag --%s", name)
		}
	}
	for _, bad := range []string{"--auto-remove=59s", "--auto-remove=on", "--auto-remove-min=0"} {
		if err := flags.Parse([]string{bad}); err == nil {
			t.Errorf("%s was accepted, want an error", bad)
		}
	}
	if err := flags.Parse([]string{"--auto-remove=off"}); err != nil {
		t.Error(err)
	}
}

func TestRepeatedListFlagsAddUp(t *testing.T) {
	for _, c := range []struct{ flag, values, want string }{
		{"join", "a b,c a:7400", "a:7400,b:7400,c:7400"},
		{"listeners", "peer http", "peer,http"},
		{"allow-host", "a b", "a,b"},
		{"allow-from", "nbi=10.0.0.7 10.1.0.0/16", "nbi=10.0.0.7;10.1.0.0/16"},
		{"ice-allow", "change=none read=any", "change=none;read=any"},
		{"rmr-allow", "5=none 6=any", "5=none;6=any"},
		{"ice-config", "a b", "a,b"},
		{"insecure", "true nats", "peer,http,nats"},
		{"insecure", "peer false http", "http"},
		{"ice", ":1 :2", ":1,:2"},
		{"ice", ":0,:0", ":0,:0"},
		{"ice", ":1 off", "off"},
		{"http", ":1 :2", ":2"},
	} {
		flags := NewStartFlags()
		for _, text := range strings.Fields(c.values) {
			if err := flags.Set(c.flag, text); err != nil {
				t.Fatal(err)
			}
		}
		if got := flags.Lookup(c.flag).Value.String(); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

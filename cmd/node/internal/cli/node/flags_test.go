package cli

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/server"
	"floe/scripts/floetest"
)

func optionsOf(t *testing.T, args ...string) (server.Config, error) {
	t.Helper()
	flags := pflag.NewFlagSet("start", pflag.ContinueOnError)
	startFlags(flags)
	if err := flags.Parse(args); err != nil {
		t.Fatal(err)
	}
	return startConfig(flags, stdio{env: noEnv})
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
		if tt.want == "" && err != nil || tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want) || exitCode(err) != 2) {
			t.Errorf("%s: got %v, want %q", tt.args, err, tt.want)
		}
	}
}

func TestParseSizeAcceptsUnits(t *testing.T) {
	for text, want := range map[string]int64{"1": 1, "70000": 70000, "64KiB": 65536, "1MiB": 1 << 20, "2 GiB": 2 << 30, "1MB": 1000000, "7B": 7, "1.5GiB": 3 << 29, "256Mi": 256 << 20, "+5": 5} {
		if got, err := parseSize(text); err != nil || got != want {
			t.Errorf("%s: got %d, %v, want %d", text, got, err, want)
		}
	}
	for _, bad := range []string{"", "0", "-1", "1,5MiB", "MiB", "99999999999999999999", "9999999GiB", "x"} {
		if got, err := parseSize(bad); err == nil {
			t.Errorf("%q: got %d", bad, got)
		}
	}
}

func TestPortsOfIncludesReachablePeerPort(t *testing.T) {
	for _, tt := range []struct{ address, http, peer, want string }{
		{"127.0.0.1:7480", "127.0.0.1:7480", "127.0.0.1:7400", "127.0.0.1:7480 127.0.0.1:7400"},
		{"host:7480", "0.0.0.0:7480", "0.0.0.0:7400", "host:7480 host:7400"},
		{"host:7480", "10.0.0.1:7480", "127.0.0.1:7400", "host:7480"}, // the peer port is unreachable from here
		{"host:7480", "", "", "host:7480"},
	} {
		got := strings.Join(portsOf(tt.address, map[string]string{"http": tt.http, "peer": tt.peer}), " ")
		if got != tt.want {
			t.Errorf("%+v: got %s", tt, got)
		}
	}
}

func TestAwaitClosedWaitsForListenerToClose(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if awaitClosed(t.Context(), []string{l.Addr().String()}, 100*time.Millisecond) {
		t.Error("awaitClosed = true while the listener is open, want false")
	}
	time.AfterFunc(100*time.Millisecond, func() { l.Close() })
	if !awaitClosed(t.Context(), []string{l.Addr().String()}, floetest.Patience) {
		t.Error("the listener was closed, and awaitClosed did not notice")
	}
}

func TestSizeFlagEnforcesMinimum(t *testing.T) {
	for text, ok := range map[string]bool{"1023": false, "1KiB": true, "1B": false, "1 MiB": true} {
		if _, err := newSize("1MiB", 1<<10).check(text); (err == nil) != ok {
			t.Errorf("%s: %v", text, err)
		}
	}
	if _, err := newSize("1MiB", 1).check("1"); err != nil {
		t.Error(err)
	}
}

func TestParsePrefixesAcceptsRangesAndAddresses(t *testing.T) {
	if got, err := parsePrefixes("10.1.2.3/16, 192.168.1.7"); err != nil || fmt.Sprint(got) != "[10.1.0.0/16 192.168.1.7/32]" {
		t.Errorf("got %v, %v", got, err)
	}
	for _, bad := range []string{"10.0.0.0/33", "x", "10.0.0.0/8,", "10.0.0"} {
		if _, err := parsePrefixes(bad); err == nil {
			t.Errorf("%q was accepted, want an error", bad)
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
		if got := plainText(plain, name); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

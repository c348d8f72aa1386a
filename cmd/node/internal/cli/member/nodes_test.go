package member

import (
	"net"
	"strings"
	"testing"
	"time"

	"floe/scripts/floetest"
)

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

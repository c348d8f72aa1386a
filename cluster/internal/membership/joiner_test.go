package membership

import (
	"strings"
	"testing"

	"floe/cluster/internal/discovery"
	"floe/transport/wire"
)

func TestStartingPeerIsNotAProblemAtFirst(t *testing.T) {
	port, err := wire.Listen(wire.Config{Bind: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	defer port.Shutdown(t.Context())
	address := port.Addr().String()
	_, err = port.Client().Call(t.Context(), address, "cluster.hello", nil)
	all := []discovery.Probe{{Address: address, Err: err}, {Address: "h:1"}}
	n := &Joiner{Settings: Settings{BootstrapExpect: 4}}
	if got := n.DescribeWait(all, 1); got != "" {
		t.Errorf("DescribeWait at first = %q, want none", got)
	}
	want := "no answer from " + address + " (it is starting or stopping); found so far: 2 of the 4 nodes"
	if got := n.DescribeWait(all, quietAttempts); !strings.Contains(got, want) {
		t.Errorf("DescribeWait later = %q, want %q", got, want)
	}
}

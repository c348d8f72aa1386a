package clustertest

import (
	"context"
	"io"
	"net"
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
)

// A killed node runs until it is stopped. If it could still reach the others, it could win an election meanwhile.
func TestClosedHostSendsNothing(t *testing.T) {
	n := NewNetwork()
	closed, other := n.Host("a", n.NewAddress()), n.Host("b", n.NewAddress())
	other.Serve(func(context.Context, net.Addr, string, []byte) ([]byte, error) {
		t.Error("a call arrived")
		return nil, nil
	})
	closed.Close()
	if _, err := closed.Call(t.Context(), other.address, "hello", nil); err == nil {
		t.Error("a call succeeded")
	}
	if _, err := closed.dial(Raft, other.address, time.Second); err == nil {
		t.Error("a connection was opened")
	}
	if _, err := (gossipLayer{closed}).WriteTo([]byte("x"), other.address); err != nil || len(other.packets) > 0 {
		t.Errorf("%d packets arrived, error %v; want a silent loss", len(other.packets), err)
	}
}

// A dial can find the path open just before a fault, and register its connection just after it.
func TestConnectionThatMissedAFaultCarriesNothing(t *testing.T) {
	for name, fault := range map[string]func(n *Network, from, to *Host){
		"closed dialler":    func(_ *Network, from, _ *Host) { from.Close() },
		"closed listener":   func(_ *Network, _, to *Host) { to.Close() },
		"cut":               func(n *Network, from, to *Host) { n.Cut(from.name, to.name) },
		"isolated dialler":  func(n *Network, from, to *Host) { n.Isolate(from.name, to.name) },
		"isolated listener": func(n *Network, from, to *Host) { n.Isolate(to.name, from.name) },
	} {
		virtual.Test(t, func(t *testing.T) {
			n := NewNetwork()
			from, to := n.Host("a", n.NewAddress()), n.Host("b", n.NewAddress())
			fault(n, from, to)
			near, far := net.Pipe()
			go func() {
				defer near.Close()
				if _, err := n.keep(near, Raft, from, to).Write([]byte("x")); err == nil {
					t.Errorf("%s: the write succeeded", name)
				}
			}()
			if got, _ := io.ReadAll(far); len(got) > 0 {
				t.Errorf("%s: received %q", name, got)
			}
		})
	}
}

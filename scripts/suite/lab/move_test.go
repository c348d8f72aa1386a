package lab_test

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"

	"floe/scripts/floetest/needs"
	"floe/scripts/suite/lab"
)

// dials reports whether a node can connect to an address within the limit.
func dials(n *lab.Node, address string, limit time.Duration) bool {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	conn, err := n.Dial(ctx, "tcp", address)
	if err != nil {
		return false
	}
	return conn.Close() == nil
}

// listenAsPeer listens on the node's peer address until the test ends.
func listenAsPeer(t *testing.T, n *lab.Node) net.Listener {
	t.Helper()
	var listener net.Listener
	err := n.Within(func() (err error) {
		listener, err = net.Listen("tcp", n.Peer())
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	return listener
}

// Each move gives the node a new peer address and retires the old one. The client address stays, and cuts and degraded
// lines follow the node.
func TestMoveChangesOnlyPeerAddress(t *testing.T) {
	l := newLab(t, 2)
	a, b := l.Nodes[0], l.Nodes[1]
	must(t, a.Start())
	seen := map[string]bool{a.Peer(): true}
	http, listener := a.HTTP(), listenAsPeer(t, a)
	for range 2 {
		before := a.Peer()
		if !dials(b, before, patience) {
			t.Fatalf("%s can't be reached before the move", before)
		}
		must(t, errors.Join(listener.Close(), l.Move("n1")))
		if a.Running() || seen[a.Peer()] || a.HTTP() != http {
			t.Fatalf("moved: runs %v, at %s (was at %v), clients find it at %s", a.Running(), a.Peer(), seen, a.HTTP())
		}
		seen[a.Peer()] = true
		listener = listenAsPeer(t, a)
		if now, then := dials(b, a.Peer(), patience), dials(b, before, silence); !now || then {
			t.Errorf("reached at %s: %v, at the former %s: %v", a.Peer(), now, before, then)
		}
	}
	again, err := lab.Open(l.Number)
	if err != nil || again.Nodes[0].Peer() != a.Peer() {
		t.Errorf("peer address after reopening = %s, %v", again.Nodes[0].Peer(), err)
	}
	t.Run("cuts and degraded lines", func(t *testing.T) { testMoveUnderNetworkFaults(t, l) })
}

func testMoveUnderNetworkFaults(t *testing.T, l *lab.Lab) {
	needs.Root(t, "network namespaces")
	a, b := l.Nodes[0], l.Nodes[1]
	must(t, l.Oneway("cut", []string{"n1"}, []string{"n2"}))
	if dials(b, a.Peer(), silence) {
		t.Error("packets from the new address pass a cut")
	}
	must(t, errors.Join(l.Heal("cut"), l.Spoil("late", []string{"n1"}, []string{"n2"}, lab.Quality{Delay: soon})))
	if start := time.Now(); !dials(b, a.Peer(), patience) || time.Since(start) < soon {
		t.Errorf("dial of the new address took %s, want success after the line's delay", time.Since(start))
	}
	must(t, l.Move("n1"))
	listenAsPeer(t, a)
	if start := time.Now(); !dials(b, a.Peer(), patience) || time.Since(start) < soon {
		t.Errorf("dial after a second move took %s, want success after the line's delay", time.Since(start))
	}
	must(t, l.Heal(""))
	if !dials(b, a.Peer(), patience) {
		t.Error("the node is unreachable after Heal")
	}
}

package manager

import (
	"context"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
)

func TestUnreachableAppMovesOnlyToANodeThatReachesIt(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newTestCluster(t, longLease)
		c.load("mse|100|-1|a:1")
		old, last := c.Nodes[0], c.Nodes[2]
		repairedAt := time.Now().Add(30 * time.Second)
		for name, m := range c.managers {
			dial := m.cfg.Dial
			m.cfg.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
				if name != last.Name || time.Now().Before(repairedAt) {
					return nil, syscall.EHOSTUNREACH
				}
				return dial(ctx, network, address)
			}
			m.cfg.Observer.Dial = m.cfg.Dial
		}
		m := c.managers[old.Name]
		a := start(t, m.address)
		c.servedBy(old, a.ID())
		m.mu.Lock()
		for conn := range m.conns {
			conn.abort()
		}
		m.mu.Unlock()
		c.load("updatert|start", "mse|100|-1|a:2")
		time.Sleep(time.Until(repairedAt) - time.Second)
		if app, _ := old.View().App(a.ID()); app.Node != old.Name || app.Before != "" {
			t.Errorf("an app that no node reaches has moved: %+v", app)
		}
		time.Sleep(maxSearchDelay / 2)
		routed(t, a, 100, "a:2")
		if by := c.servedBy(old, a.ID()); by != last.Name {
			t.Errorf("served by %s, want %s", by, last.Name)
		}
	})
}

// failRound lets both addresses of the app fail after a delay, and returns the actions that follow.
func (h *harness) failRound(delay time.Duration, firstErr error) (actions string) {
	h.in.now = h.in.now.Add(delay)
	for i, err := range []error{firstErr, os.ErrDeadlineExceeded} {
		h.dialer.next++
		actions = h.apply(dialResult{address: h.control[i], err: err})
	}
	return actions
}

func TestSessionSearchesOnlyWhenDue(t *testing.T) {
	h := sessionIn(t, stateDisconnected)
	expect := func(when string, delay time.Duration, err error, want string) {
		t.Helper()
		if got := h.failRound(delay, err); got != want {
			t.Errorf("%s: got %q, want %q", when, got, want)
		}
	}
	noRoute := syscall.EHOSTUNREACH
	expect("at first", 0, noRoute, "")
	expect("after a refusal", searchAfter, syscall.ECONNREFUSED, "")
	expect("without a route", 0, noRoute, "searchNode")
	expect("during a search", time.Hour, noRoute, "")
	h.apply(searchResult{})
	expect("without a resolver", 0, &net.DNSError{}, "searchNode")
	h.apply(searchResult{})
	expect("soon after a search", searchAfter, noRoute, "")
	h.in.book.homes = homes{"x": "n1"}
	expect("on the app's host", maxSearchDelay, noRoute, "")
	h.in.book.homes = nil
	expect("after the longest delay", 0, os.ErrDeadlineExceeded, "searchNode")
}

func TestSessionHandsOverOnlyOnACurrentSearchResult(t *testing.T) {
	for name, test := range map[string]struct {
		meanwhile func(*harness)
		want      string
	}{
		"still unreachable": {func(*harness) {}, "handOver"},
		"connected":         {func(h *harness) { h.apply(dialed("x:2")) }, ""},
		"lease expired":     {(*harness).expireLease, ""},
		"new process":       {func(h *harness) { h.in.app.Serial++; h.apply(reconcile{}) }, ""},
	} {
		h := sessionIn(t, stateDisconnected)
		result := searchResult{serial: h.serial, node: "n2"}
		test.meanwhile(h)
		if got := h.apply(result); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
		if test.want != "" && h.mayPush(&h.in) {
			t.Errorf("%s: the session may push after the handover", name)
		}
	}
}

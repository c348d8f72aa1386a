package manager

import (
	"context"
	"net"
	"syscall"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/absence"
	"floe/scripts/floetest/memnet"
)

// leaderOfSlowNode is a leader whose calls to n2 have the result of respond.
type leaderOfSlowNode struct {
	*fakeNode
	respond func(context.Context) error
}

func (g leaderOfSlowNode) Call(ctx context.Context, node, method string, body []byte) ([]byte, error) {
	if node == "n2" {
		return nil, g.respond(ctx)
	}
	return g.fakeNode.Call(ctx, node, method, body)
}

func TestNodeWithLateRenewalsKeepsItsAppsWhileItResponds(t *testing.T) {
	serves := func(context.Context) error { return nil }
	for name, test := range map[string]struct {
		respond  func(context.Context) error
		renewals int           // one every 3 s
		moved    time.Duration // after the last renewal
	}{
		"slow":        {serves, 10, 5 * time.Second},
		"cut":         {func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }, 0, 1200 * time.Millisecond},
		"downed link": {func(context.Context) error { return syscall.EHOSTUNREACH }, 0, 1200 * time.Millisecond},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			g := newFakeCluster(t, 2)
			g.must(t, fsm.RegisterApp{Name: "a:1", Node: "n2"})
			m := serve(t, leaderOfSlowNode{g, test.respond}, func(c *Config) { c.Lease = time.Second })
			for range test.renewals {
				time.Sleep(3 * time.Second)
				m.tracker.recordRenewal("n2", time.Now())
			}
			time.Sleep(test.moved - time.Millisecond)
			if g.View().Apps[0].Node != "n2" {
				t.Fatal("the app moved early")
			}
			time.Sleep(200 * time.Millisecond)
			if g.View().Apps[0].Node != "n1" {
				t.Error("the app has not moved")
			}
		})
	}
}

func TestPausedLeaderMarksNoNodeOutThatItHasNotAsked(t *testing.T) {
	v := &fsm.View{Servers: []fsm.Server{{ID: "n2"}}}
	r, now := newLeaseTracker(), time.Now()
	r.setLeading(true, now)
	r.plan(v, now, time.Second, time.Second)
	r.recordAsked(now.Add(askTime))
	if out := r.plan(v, now.Add(time.Minute), time.Second, time.Second).Out; len(out) > 0 {
		t.Errorf("%v are out", out)
	}
}

func TestNodeServesOnlyUnderItsLeaderAndUntilItDrains(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		m := serve(t, newFakeNode(t))
		if _, err := m.handleServes(t.Context(), "n2", nil); err == nil || !m.serves(t.Context(), "n1") {
			t.Error("want the node to serve under n1 only")
		}
		m.Drain(t.Context(), false)
		if m.serves(t.Context(), "n1") {
			t.Error("a draining node serves")
		}
	})
}

func TestAppExpiryStartsAgainAfterTheNodeWasAway(t *testing.T) {
	absence.Each(t, func(t *testing.T, n *absence.Node) {
		g := newFakeNode(t)
		g.load(t, "mse|100|-1|a:1")
		g.must(t, fsm.RegisterApp{Name: "app:1", Node: "n1", Control: []string{"127.0.0.1:2"}})
		serve(t, g, func(c *Config) {
			c.Presence, c.Expire, c.Lease = n.Watch, time.Minute, time.Second
			c.Dial = func(context.Context, string, string) (net.Conn, error) {
				if err := n.IO(); err != nil {
					return nil, err
				}
				return nil, syscall.ECONNREFUSED
			}
		})
		time.Sleep(time.Second)
		n.Leave(2 * time.Minute)
		g.setQuorum(false)
		time.Sleep(2 * time.Minute)
		g.setQuorum(true)
		time.Sleep(59 * time.Second)
		if len(g.View().Apps) == 0 {
			t.Fatal("the app was forgotten for the node's own absence")
		}
		time.Sleep(15 * time.Second)
		if len(g.View().Apps) > 0 {
			t.Error("the app was not forgotten")
		}
	})
}

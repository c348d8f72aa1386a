package cluster_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
)

// What a node starts with may lack the last changes: it is current once it was as far as a leader, and makes do with
// what it has where there is none.
func TestStartAwaitsALeader(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		c.WaitReady()
		for _, n := range c.Nodes {
			if err := n.AwaitCurrent(t.Context()); err != nil {
				t.Errorf("%s: %v", n.Name, err)
			}
		}
		for _, n := range c.Nodes {
			n.Kill()
		}
		alone, other := c.Nodes[0], c.Nodes[1]
		alone.Start()
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		if err := alone.AwaitCurrent(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("alone, for a millisecond: %v", err)
		}
		begun := time.Now()
		err := alone.AwaitCurrent(t.Context())
		if took := time.Since(begun); err == nil || took < 5*cluster.Fast.Election || took > 5*cluster.WAN.Election {
			t.Errorf("alone: %v after %v", err, took)
		}
		fresh := c.Plan(func(cfg *cluster.Config) { cfg.Join = []string{"nobody:7400"} })
		fresh.Start()
		ctx, cancel = context.WithTimeout(t.Context(), time.Minute) // far beyond the limit for a member, checked above
		defer cancel()
		if err := fresh.AwaitCurrent(ctx); !errors.Is(err, context.DeadlineExceeded) || !fresh.Outside() || alone.Outside() {
			t.Errorf("in no cluster yet: %v, outside %v; alone: outside %v", err, fresh.Outside(), alone.Outside())
		}
		other.Start()
		for _, n := range []*clustertest.Node{alone, other} {
			if err := n.AwaitCurrent(t.Context()); err != nil {
				t.Errorf("%s, with a quorum: %v", n.Name, err)
			}
		}
	})
}

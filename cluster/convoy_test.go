package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/fsm"
	"floe/topics"
)

// countConvoys counts the calls with several commands that a node serves. It delays each call, so that they overlap. If
// served is not nil, it runs after the first such call, whose reply is then lost.
func countConvoys(n *clustertest.Node, served func()) *atomic.Int32 {
	convoys := new(atomic.Int32)
	n.InterceptProposals(func(commands int, serve func() ([]byte, error)) ([]byte, error) {
		time.Sleep(time.Millisecond)
		reply, err := serve()
		if commands > 1 && convoys.Add(1) == 1 && served != nil {
			served()
			return nil, context.Canceled
		}
		return reply, err
	})
	return convoys
}

// createTwice creates 40 topics through n concurrently, each of them twice. One of the two must succeed and have its
// own entry in the history, and the other must be refused.
func createTwice(t *testing.T, n *clustertest.Node) {
	const count = 40
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var made, refused atomic.Int32
	var wg sync.WaitGroup
	for i := range 2 * count {
		wg.Go(func() {
			name, from := fmt.Sprint("t", i/2), fmt.Sprint("client ", i)
			r, err := n.Propose(ctx, create(name), from)
			if refusal, ok := errors.AsType[*fsm.Refusal](err); ok && refusal.Kind == topics.ErrExists && refusal.Name == name {
				refused.Add(1)
				return
			}
			changes, _ := n.View().History.After(r.Index - 1)
			if err != nil || changes[0].Index != r.Index || changes[0].From != from || n.View().Graph.ByID(r.Topic).Name != name {
				t.Errorf("%s: result %+v, error %v", name, r, err)
			}
			made.Add(1)
		})
	}
	wg.Wait()
	if made.Load() != count || refused.Load() != count {
		t.Errorf("%d made and %d refused, want %d each", made.Load(), refused.Load(), count)
	}
}

// createEach calls ProposeEach, and returns the errors.
func createEach(t *testing.T, n *clustertest.Node, names ...string) []error {
	var ops []fsm.Op
	for _, name := range names {
		ops = append(ops, create(name))
	}
	results, errs := n.ProposeEach(t.Context(), ops, "test")
	for i, r := range results {
		if errs[i] == nil && (n.View().Graph.ByID(r.Topic).Name != names[i] || i > 0 && r.Index <= results[i-1].Index) {
			t.Errorf("%s: results %+v", names[i], results)
		}
	}
	return errs
}

func TestGatheredChangesKeepTheirOwnResults(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		convoys := countConvoys(c.Leader(), nil)
		createTwice(t, c.Follower())
		if convoys.Load() == 0 {
			t.Error("no changes were forwarded together")
		}
	})
}

func TestGatheredChangesApplyOnceAcrossALeaderChange(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		leader, follower := c.Leader(), c.Follower()
		convoys := countConvoys(leader, func() { c.Network.Isolate(leader.Name, c.Names()...) })
		createTwice(t, follower)
		if convoys.Load() == 0 || follower.LeaderID() == leader.Name {
			t.Errorf("%d convoys, leader %s", convoys.Load(), follower.LeaderID())
		}
	})
}

func TestSequenceStopsAtItsFirstFailureAcrossALeaderChange(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		leader, follower := c.Leader(), c.Follower()
		countConvoys(leader, func() { c.Network.Isolate(leader.Name, c.Names()...) })
		errs := createEach(t, follower, "A", "B", "A", "C", "D")
		if len(errs) != 3 || errs[0] != nil || errs[1] != nil || !errors.Is(errs[2], topics.ErrExists) {
			t.Errorf("errors = %v", errs)
		}
		view, err := follower.Read(t.Context())
		must(t, err)
		if got := view.Graph.Len(); got != 2 {
			t.Errorf("%d topics, want A and B", got)
		}
		if errs := createEach(t, follower, "C", "D"); !slices.Equal(errs, []error{nil, nil}) {
			t.Errorf("the rest: %v", errs)
		}
	})
}

func TestSequenceAtAnIsolatedLeaderIsUnknownThroughout(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		leader := c.Leader()
		c.Network.Isolate(leader.Name, c.Names()...)
		errs := createEach(t, leader, "A", "B", "C")
		if len(errs) != 3 || slices.ContainsFunc(errs, func(err error) bool { return !errors.As(err, new(*cluster.Unknown)) }) {
			t.Errorf("errors = %v", errs)
		}
	})
}

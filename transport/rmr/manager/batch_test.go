package manager

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
)

// batchCluster is a fake cluster whose nodes all share one state machine. A commit takes 10 ms.
type batchCluster struct {
	*fakeNode
	nodes       []func(context.Context, fsm.Op, string) (fsm.Result, error)
	unreachable bool      // calls to the leader fail
	elected     time.Time // until then there is no leader
}

type batchNode struct {
	*batchCluster
	leads bool
}

func (n batchNode) IsLeader() bool { return n.leads }

func (n batchNode) LeaderID() string {
	if time.Now().Before(n.elected) {
		return ""
	}
	return "n1"
}

func (n batchNode) Call(ctx context.Context, node, method string, body []byte) ([]byte, error) {
	if n.unreachable {
		<-ctx.Done()
		return nil, unsent{ctx.Err()}
	}
	return n.fakeNode.Call(ctx, node, method, body)
}

type unsent struct{ error }

func (unsent) NotSent() bool { return true }

func newBatchCluster(t *testing.T, nodes int) *batchCluster {
	g := &batchCluster{fakeNode: newFakeCluster(t, nodes)}
	g.Intercept(func(fsm.Op) error {
		time.Sleep(max(0, time.Until(g.elected)) + 10*time.Millisecond)
		return nil
	})
	for i := range nodes { // the last node is the leader; its handler replaces the earlier ones
		g.nodes = append(g.nodes, BatchProposals(batchNode{g, i == nodes-1}))
	}
	return g
}

func TestConcurrentRequestsShareCommands(t *testing.T) {
	const apps = 300
	for name, test := range map[string]struct {
		nodes       int
		unreachable bool
		election    bool
		most        uint64 // upper limit on committed commands
	}{
		"during an election":                 {3, false, true, 30},
		"a hundred nodes during an election": {100, false, true, 30},
		"a hundred nodes":                    {100, false, false, 30},
		"no call gets through":               {10, true, false, 100},
	} {
		virtual.Test(t, func(t *testing.T) {
			g := newBatchCluster(t, test.nodes)
			g.unreachable = test.unreachable
			if test.election {
				g.elected = time.Now().Add(time.Second)
			}
			before := g.View().Index
			var wg sync.WaitGroup
			for i := range apps {
				wg.Go(func() {
					propose, app := g.nodes[i%test.nodes], fmt.Sprint("app:", i)
					var registration fsm.Op = fsm.RegisterApp{Name: app}
					if i%2 == 0 {
						registration = fsm.UpdateApps{Register: []fsm.RegisterApp{{Name: app + "@earlier:1"}, {Name: app}}}
					}
					result, errRegister := propose(t.Context(), registration, "")
					_, errAck := propose(t.Context(), fsm.AckApps{Acks: []fsm.AppAck{{Name: app, Serial: result.Serial, Version: 7}}}, "")
					if got, _ := g.View().App(app); got.Acked != 7 || errRegister != nil || errAck != nil {
						t.Errorf("%s: %+v, %v, %v, want acknowledged version 7 and no errors", name, got, errRegister, errAck)
					}
				})
			}
			wg.Wait()
			if got := g.View().Index - before; got > test.most {
				t.Errorf("%s: %d commands, want at most %d", name, got, test.most)
			}
		})
	}
}

func TestRefusedOrWithdrawnRequestAffectsNoOther(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := newBatchCluster(t, 10)
		brief, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		var wg sync.WaitGroup
		register := func(ctx context.Context, name string, want error) {
			wg.Go(func() {
				if _, err := g.nodes[1](ctx, fsm.RegisterApp{Name: name}, ""); !errors.Is(err, want) {
					t.Errorf("%q: got %v, want %v", name, err, want)
				}
			})
			virtual.Wait()
		}
		register(t.Context(), "first:1", nil) // the others queue behind it
		register(t.Context(), "", fsm.ErrApp)
		register(t.Context(), "second:1", nil)
		wg.Wait()
		time.Sleep(time.Second)
		register(t.Context(), "third:1", nil)
		register(brief, "withdrawn:1", context.DeadlineExceeded)
		register(t.Context(), "fourth:1", nil)
		wg.Wait()
		if apps := g.View().Apps; len(apps) != 4 {
			t.Errorf("apps = %v, want 4", apps)
		}
	})
}

package appbatch

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
)

// group is one state machine for all nodes. A commit takes 10 ms.
type group struct {
	*fsm.State
	mu          sync.Mutex
	nodes       []*Batcher
	unreachable bool      // calls to the leader fail
	elected     time.Time // no leader is known before
}

type node struct {
	*group
	leads bool
}

func (n node) IsLeader() bool { return n.leads }

func (g *group) LeaderID() string {
	if time.Now().Before(g.elected) {
		return ""
	}
	return "0"
}

func (g *group) Call(ctx context.Context, _, _ string, body []byte) ([]byte, error) {
	if g.unreachable {
		<-ctx.Done()
		return nil, unsent{ctx.Err()}
	}
	return g.nodes[0].Handle(ctx, "", body)
}

type unsent struct{ error }

func (unsent) NotSent() bool { return true }

func (g *group) Propose(_ context.Context, op fsm.Op, _ string) (fsm.Result, error) {
	time.Sleep(max(0, time.Until(g.elected)) + 10*time.Millisecond)
	data, err := fsm.Command{Op: op}.Encode()
	if err != nil {
		return fsm.Result{}, err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	result := g.Apply(&raft.Log{Index: g.View().Index + 1, Data: data}).(fsm.Result)
	return result, result.Err()
}

func newGroup(t *testing.T, version uint32, nodes int) *group {
	g := &group{State: fsm.New(fsm.Config{})}
	if _, err := g.Propose(t.Context(), fsm.Init{ClusterID: "c", Instance: "IceStorm", Version: version}, ""); err != nil {
		t.Fatal(err)
	}
	var servers []raft.Server
	for i := range nodes {
		servers = append(servers, raft.Server{ID: raft.ServerID(fmt.Sprint(i))})
		g.nodes = append(g.nodes, New(node{g, i == 0}))
	}
	g.StoreConfiguration(2, raft.Configuration{Servers: servers})
	return g
}

func TestConcurrentRequestsShareCommands(t *testing.T) {
	const apps = 300
	for name, test := range map[string]struct {
		version     uint32
		nodes       int
		unreachable bool
		election    bool
		most        uint64 // commands
	}{
		"during an election":                 {fsm.Version4, 3, false, true, 30},
		"a hundred nodes during an election": {fsm.Version4, 100, false, true, 30},
		"a hundred nodes":                    {fsm.Version4, 100, false, false, 30},
		"no call gets through":               {fsm.Version4, 10, true, false, 100},
		"cluster version 3":                  {3, 10, false, false, 2 * apps},
	} {
		virtual.Test(t, func(t *testing.T) {
			g := newGroup(t, test.version, test.nodes)
			g.unreachable = test.unreachable
			if test.election {
				g.elected = time.Now().Add(time.Second)
			}
			before := g.View().Index
			var wg sync.WaitGroup
			for i := range apps {
				wg.Go(func() {
					b, app := g.nodes[i%test.nodes], fmt.Sprint("app:", i)
					result, errRegister := b.Propose(t.Context(), fsm.RegisterApp{Name: app}, "")
					_, errAck := b.Propose(t.Context(), fsm.AckApps{Acks: []fsm.AppAck{{Name: app, Serial: result.Serial, Version: 7}}}, "")
					if got, _ := g.View().App(app); got.Acked != 7 || errRegister != nil || errAck != nil {
						t.Errorf("%s: %+v, %v, %v", name, got, errRegister, errAck)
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
		g := newGroup(t, fsm.Version4, 10)
		brief, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		var wg sync.WaitGroup
		register := func(ctx context.Context, name string, want error) {
			wg.Go(func() {
				if _, err := g.nodes[1].Propose(ctx, fsm.RegisterApp{Name: name}, ""); !errors.Is(err, want) {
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
			t.Errorf("registered: %v", apps)
		}
	})
}

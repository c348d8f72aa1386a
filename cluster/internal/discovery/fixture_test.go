package discovery

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/internal/lifecycle"
	"floe/cluster/internal/raftnet"
	"floe/cluster/internal/raftnet/rafttest"
	"floe/cluster/internal/rpc"
	"floe/cluster/logstore"
	"floe/fsm"
	"floe/scripts/floetest/virtual"
)

// fixture is the Service of node n1, on a network of scripted hellos. Cluster "c" has the voters n1 to n3 and the
// non-voter n4. Each has incarnation 5 and the address "ID:1". n1 has run for a second, and has 100 entries.
type fixture struct {
	*Service
	t    *testing.T
	raft *raftnet.Raft

	mu     sync.Mutex
	hellos map[string]Hello         // by address
	delays map[string]time.Duration // by address
	names  map[string][]string
	called []string
	log    strings.Builder
}

// run runs a subtest with a new fixture, in virtual time.
func run(t *testing.T, name string, test func(*fixture)) {
	t.Run(name, func(t *testing.T) { withFixture(t, test) })
}

func withFixture(t *testing.T, test func(*fixture)) {
	virtual.Test(t, func(t *testing.T) {
		f := &fixture{t: t, hellos: map[string]Hello{}, delays: map[string]time.Duration{}, names: map[string][]string{}}
		identity := logstore.Identity{NodeID: "n1", ClusterID: "c", State: logstore.Member, Incarnation: "5", VoteTerm: 3}
		f.Service = &Service{
			Process: lifecycle.Process{
				ID: "n1", Nonce: "n1", Address: "n1:1", Started: time.Now().Add(-time.Second),
				Election: 400 * time.Millisecond, PollTimeout: time.Second,
				Log: hclog.New(&hclog.LoggerOptions{Output: &f.log, Mutex: &f.mu}),
			},
			Life: lifecycle.NewMachine("", identity, false), State: fsm.New(fsm.Config{}), Book: NewBook("n1"),
			Witness: NewWitness(nil), Pace: new(raftnet.LeaderPace),
			Raft:        func() *raftnet.Raft { return f.raft },
			Self:        func() Hello { return helloOf("n1") },
			StoredIndex: func() (uint64, error) { return 100, nil },
		}
		f.RPC = &rpc.Endpoint{ID: "n1", Life: f.Life, State: f.State, Transport: f, Book: f.Book}
		f.configure("n1 n2 n3", "n4")
		test(f)
	})
}

// configure sets the members in the state and the address book.
func (f *fixture) configure(voters, nonVoters string) {
	var servers raftnet.Servers
	addresses := map[string]string{}
	for id := range strings.FieldsSeq(voters + " " + nonVoters) {
		servers = append(servers, fsm.Server{ID: id, Voter: slices.Contains(strings.Fields(voters), id)})
		addresses[id] = id + ":1"
		member := fsm.Member{ID: id, Incarnation: 5, Addresses: map[string][]string{"peer": {addresses[id]}}}
		rafttest.Apply(f.t, f.State, fsm.SetMember{Member: member})
	}
	rafttest.Configure(f.State, servers)
	f.Book.SetReplicated(addresses)
}

// startRaft makes n1 the leader of the three voters, and returns their instances.
func (f *fixture) startRaft() []*raftnet.Raft {
	nodes := rafttest.Start(f.t, "n1", "n2", "n3")
	f.raft = nodes[0]
	return nodes
}

func (f *fixture) setIdentity(change func(*logstore.Identity)) {
	id := f.Life.Identity()
	change(&id)
	f.Life.Reload(id)
}

// helloOf returns the hello of a healthy member, with changes.
func helloOf(id string, changes ...func(*Hello)) Hello {
	h := Hello{ID: id, Nonce: id, Cluster: "c", State: logstore.Member, Incarnation: 5, Address: id + ":1", Supports: fsm.OldestPeer}
	for _, change := range changes {
		change(&h)
	}
	return h
}

func unchanged(*Hello) {}

func inCluster(name string) func(*Hello) { return func(h *Hello) { h.Cluster = name } }

// serve makes nodes respond at the addresses in their hellos.
func (f *fixture) serve(hellos ...Hello) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, h := range hellos {
		f.hellos[h.Address] = h
	}
}

func (f *fixture) Call(ctx context.Context, address, _ string, _ []byte) ([]byte, error) {
	f.mu.Lock()
	f.called = append(f.called, address)
	h, ok := f.hellos[address]
	delay := f.delays[address]
	f.mu.Unlock()
	if delay > 0 {
		select {
		case <-time.After(delay):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	if !ok {
		return nil, errors.New("connection refused")
	}
	return json.Marshal(h)
}

// Resolve is the transport's resolver.
func (f *fixture) Resolve(_ context.Context, target string) ([]string, error) {
	addresses, named := f.names[target]
	if !named {
		return []string{target}, nil
	}
	if len(addresses) == 0 {
		return nil, errors.New("no such host")
	}
	return slices.Clone(addresses), nil
}

// callsDuring waits, and returns the addresses that were called since it last returned, sorted.
func (f *fixture) callsDuring(d time.Duration) (called []string) {
	time.Sleep(d)
	virtual.Wait()
	f.mu.Lock()
	defer f.mu.Unlock()
	called, f.called = f.called, nil
	slices.Sort(called)
	return called
}

func (f *fixture) logged(text string) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return strings.Count(f.log.String(), text)
}

// stops reports whether the process has been told to stop.
func (f *fixture) stops() bool { return len(f.Life.Failed()) > 0 }

func (f *fixture) addressOf(id string) string {
	address, _ := f.AddressOf(id)
	return address
}

// want compares two values as they are printed.
func (f *fixture) want(what string, got, want any) {
	f.t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		f.t.Errorf("%s = %v, want %v", what, got, want)
	}
}

func second[A, B any](_ A, b B) B { return b }

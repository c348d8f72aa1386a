// Package rafttest runs Raft instances behind real gates, in memory and in virtual time. It serves the tests of the
// packages that cluster is built from, which cannot import clustertest.
package rafttest

import (
	"context"
	"io"
	"net"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"floe/cluster/internal/raftnet"
	"floe/fsm"
	"floe/scripts/floetest/memnet"
)

// Start runs one voter for each id until the test ends, and returns them in that order. The first leads, and the others
// never start an election. Each instance applies its log to its Gate.State.
func Start(t *testing.T, ids ...string) (nodes []*raftnet.Raft) {
	t.Helper()
	const election = 5 * time.Second // few heartbeats, so that minutes of virtual time are cheap
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	var voters raft.Configuration
	network, listeners := memnet.New(), map[string]net.Listener{}
	for _, id := range ids {
		listener, err := network.Listen("tcp", "127.0.0.1:0")
		check(err)
		listeners[id] = listener
		voters.Servers = append(voters.Servers, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(id)})
	}
	transport := func(l raft.StreamLayer) *raft.NetworkTransport {
		return raft.NewNetworkTransport(l, 2, time.Second, io.Discard)
	}
	for i, id := range ids {
		streams := layer{listeners[id], network, listeners}
		gate := &raftnet.Gate{
			ID: id, State: fsm.New(fsm.Config{}),
			Log:          &raftnet.Log{AsyncLog: new(raftnet.AsyncLog), Snapshot: func() uint64 { return 0 }},
			NewTransport: func() *raft.NetworkTransport { return transport(raftnet.DialOnly(streams)) },
			Locate:       func(member raft.ServerAddress) raft.ServerAddress { return member },
			MayVote:      func() error { return nil },
			HasSpace:     func(int) error { return nil },
			Acked:        func(string, uint64) {},
		}
		gate.Open(transport(streams), election)
		c, store, snapshots := raft.DefaultConfig(), raft.NewInmemStore(), raft.NewInmemSnapshotStore()
		c.LocalID, c.Logger = raft.ServerID(id), hclog.NewNullLogger()
		c.HeartbeatTimeout, c.ElectionTimeout = 24*time.Hour, 24*time.Hour
		c.LeaderLeaseTimeout, c.CommitTimeout = election, raftnet.CommitTimeout(election)
		if i == 0 {
			c.HeartbeatTimeout, c.ElectionTimeout = election, election
		}
		check(raft.BootstrapCluster(c, store, store, snapshots, gate, voters))
		r, err := raft.NewRaft(c, gate.State, store, store, snapshots, gate)
		check(err)
		node := raftnet.Wrap(r, gate, c.Logger)
		t.Cleanup(func() { node.Stop(streams, func() time.Duration { return 0 }, time.Minute) })
		nodes = append(nodes, node)
	}
	time.Sleep(3 * election)
	if !nodes[0].ApplyBarrier(t.Context()) {
		t.Fatalf("node %s was not elected", ids[0])
	}
	time.Sleep(election) // the followers receive the commit index
	return nodes
}

// Apply applies op directly to a state, as the next entry.
func Apply(t *testing.T, state *fsm.State, op fsm.Op) fsm.Result {
	t.Helper()
	data, err := fsm.Command{Op: op}.Encode()
	if err != nil {
		t.Fatal(err)
	}
	return state.Apply(&raft.Log{Index: state.View().Index + 1, Data: data}).(fsm.Result)
}

// Configure applies a configuration directly to a state, as the next entry.
func Configure(state *fsm.State, servers raftnet.Servers) {
	var c raft.Configuration
	for _, s := range servers {
		server := raft.Server{ID: raft.ServerID(s.ID), Suffrage: raft.Nonvoter}
		if s.Voter {
			server.Suffrage = raft.Voter
		}
		c.Servers = append(c.Servers, server)
	}
	state.StoreConfiguration(state.View().Index+1, c)
}

// layer is a raft.StreamLayer that dials nodes by id.
type layer struct {
	net.Listener
	network *memnet.Network
	nodes   map[string]net.Listener
}

func (l layer) Dial(member raft.ServerAddress, _ time.Duration) (net.Conn, error) {
	id, _ := raftnet.ParseMemberAddress(member)
	if l.nodes[id] == nil {
		return nil, net.ErrClosed
	}
	return l.network.DialContext(context.Background(), "tcp", l.nodes[id].Addr().String())
}

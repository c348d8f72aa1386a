package raftnet

import (
	"io"
	"testing"

	"github.com/hashicorp/raft"

	"floe/scripts/floetest/virtual"
)

func TestEntriesAreResentWithinTheirTerm(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		conf, store := raft.DefaultConfig(), raft.NewInmemStore()
		conf.LocalID, conf.LogOutput = "self", io.Discard
		_, transport := raft.NewInmemTransport("self")
		r, err := raft.NewRaft(conf, &raft.MockFSM{}, store, store, raft.NewInmemSnapshotStore(), transport)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { r.Shutdown().Error() }()
		r.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: "self", Address: "self"}, {ID: "a", Address: "a", Suffrage: raft.Nonvoter}}})
		<-r.LeaderCh()
		g := &Gate{links: map[string]*link{}}
		g.Attach(r)
		tries := func(id string, term uint64) (n int) {
			_ = g.resend(id, term, func() error {
				if n++; n < 5 {
					return io.EOF
				}
				return nil
			})
			return n
		}
		term := r.CurrentTerm()
		if member, removed, stale := tries("a", term), tries("b", term), tries("a", term-1); member != 5 || removed != 1 || stale != 1 {
			t.Errorf("tries: %d for a member, %d for a removed node, %d in an old term", member, removed, stale)
		}
	})
}

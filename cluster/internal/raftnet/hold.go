package raftnet

import (
	"time"

	"github.com/hashicorp/raft"
)

// awaitOwnDisk keeps a follower's acceptance of r from Raft until the leader has
// the entries on its own disk; see package overlap. Raft sends that follower
// nothing else meanwhile, so the gate repeats the commit index in its place.
func (g *Gate) awaitOwnDisk(id raft.ServerID, target raft.ServerAddress, r *raft.AppendEntriesRequest) error {
	n := len(r.Entries)
	if n == 0 {
		return nil
	}
	var repeat <-chan time.Time
	for {
		stored, retry, err := g.Log.Stored(r.Entries[n-1].Index)
		if stored || err != nil {
			return err
		}
		if repeat == nil {
			repeat = time.Tick(CommitTimeout(g.election))
		}
		select {
		case <-retry:
		case <-repeat:
			if !g.leadsTo(string(id), r.Term) {
				return raft.ErrLeadershipLost
			}
			_ = g.tryEntries(id, target, slice(r, n, n), new(raft.AppendEntriesResponse)) // heartbeats notice a failure
		case <-g.closed:
			return raft.ErrTransportShutdown
		}
	}
}

// NeedsFollower reports whether this node leads and cannot commit alone.
func (g *Gate) NeedsFollower() bool {
	r := g.raft.Load()
	if r == nil || r.State() != raft.Leader {
		return false
	}
	for _, s := range r.GetConfiguration().Configuration().Servers {
		if s.Suffrage == raft.Voter && string(s.ID) != g.ID {
			return true
		}
	}
	return false
}

package raftnet

import (
	"slices"
	"strconv"

	"github.com/hashicorp/raft"
)

// Raft v1.8.0 departs from the Raft dissertation in two ways that can leave a running majority without a leader. A node
// refuses a candidate that is no voter in its own configuration, however old that is. And a node that has stored its
// own removal never campaigns, although its longer log denies every other candidate its vote. See "Elections after a
// membership change" in ../../DESIGN.md.

// Position identifies the last entry of a log.
type Position struct {
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
}

// After reports whether a log that ends at p is more up to date than one that ends at other.
func (p Position) After(other Position) bool {
	return p.Term > other.Term || p.Term == other.Term && p.Index > other.Index
}

// Position returns the end of the local log, as Raft compares it in elections. It does not wait for the disk.
func (r *Raft) Position() Position { return positionOf(r.Raft) }

func positionOf(r *raft.Raft) Position {
	stats := r.Stats() // Raft has no accessor for the terms
	last := func(prefix string) (p Position) {
		p.Term, _ = strconv.ParseUint(stats[prefix+"_term"], 10, 64)
		p.Index, _ = strconv.ParseUint(stats[prefix+"_index"], 10, 64)
		return p
	}
	log, snapshot := last("last_log"), last("last_snapshot")
	if snapshot.Index > log.Index {
		return snapshot
	}
	return log
}

// admitCandidate exempts a candidate from Raft's membership check if its log is ahead of the local one, and so may hold
// a newer configuration. It gives the request the id of a known voter. Raft uses the id only for that check, and
// records the vote under the request's address.
func (g *Gate) admitCandidate(request *raft.RPCHeader, candidate Position) {
	r := g.raft.Load()
	if r == nil || !candidate.After(positionOf(r)) {
		return
	}
	for _, s := range r.GetConfiguration().Configuration().Servers {
		if s.Suffrage == raft.Voter {
			request.ID = []byte(s.ID)
			return
		}
	}
}

// hasPendingRemoval reports whether a request holds the uncommitted removal of the node that it is for, or of its vote.
// Only entries of the leader's own term count: a new leader's commit index may lag behind configurations that predate
// the node's join.
func (g *Gate) hasPendingRemoval(r *raft.AppendEntriesRequest, id raft.ServerID) bool {
	return slices.ContainsFunc(r.Entries, func(e *raft.Log) bool {
		if e.Type != raft.LogConfiguration || e.Term != r.Term || e.Index <= r.LeaderCommitIndex {
			return false
		}
		servers := raft.DecodeConfiguration(e.Data).Servers
		i := slices.IndexFunc(servers, func(s raft.Server) bool { return s.ID == id })
		if i < 0 {
			return true
		}
		return servers[i].Suffrage != raft.Voter && Applied(g.State.View()).IsVoter(string(id))
	})
}

package raftnet

import "github.com/hashicorp/raft"

// Attach names the Raft instance behind the gate. Call it before LeadsIn, Leader and Reign.
func (g *Gate) Attach(r *raft.Raft) { g.raft.Store(r) }

// in reports whether Raft has a role in a term.
func (g *Gate) in(role raft.RaftState, term uint64) bool {
	r := g.raft.Load()
	return r != nil && r.State() == role && r.CurrentTerm() == term
}

// LeadsIn tells whether this node leads in a term that it has reached before.
func (g *Gate) LeadsIn(term uint64) bool { return g.in(raft.Leader, term) && !g.Isolated.Load() }

// leadsTo tells whether this node leads in that term, and another is a member.
func (g *Gate) leadsTo(id string, term uint64) bool {
	_, member := g.Member(raft.ServerID(id))
	return member && g.in(raft.Leader, term)
}

// Leader returns the id of the leader this node knows of, "" for none.
func (g *Gate) Leader() string {
	r := g.raft.Load()
	_, id := r.LeaderWithID()
	if string(id) == g.ID && (r.State() != raft.Leader || g.Isolated.Load()) {
		return ""
	}
	return string(id)
}

// Reign returns the current term and the leader of that very term, "" for none.
func (g *Gate) Reign() (leader string, term uint64) {
	for {
		term = g.raft.Load().CurrentTerm()
		leader = g.Leader()
		if g.raft.Load().CurrentTerm() != term {
			continue
		}
		if leader != g.ID && !g.led(leader, term) {
			leader = ""
		}
		return leader, term
	}
}

// reign is the leader of a term.
type reign struct {
	term   uint64
	leader string
}

// noteReign notes who leads in a term: nobody else sends such requests in it.
func (g *Gate) noteReign(command any) {
	now := &reign{}
	switch c := command.(type) {
	case *raft.AppendEntriesRequest:
		now.term, now.leader = c.Term, string(c.ID)
	case *raft.InstallSnapshotRequest:
		now.term, now.leader = c.Term, string(c.ID)
	default:
		return
	}
	for was := g.newest.Load(); was == nil || was.term < now.term; was = g.newest.Load() {
		if g.newest.CompareAndSwap(was, now) {
			return
		}
	}
}

// led tells whether another node was heard of as the leader of a term, and of none
// after it. Raft forgets the leader before it writes the next term down, and names it
// as that term's where a heartbeat of it comes meanwhile.
func (g *Gate) led(id string, term uint64) bool {
	r := g.newest.Load()
	return r != nil && *r == reign{term, id}
}

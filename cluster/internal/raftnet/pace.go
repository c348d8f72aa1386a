package raftnet

import (
	"slices"
	"time"

	"floe/fsm"
)

// Raft sends every follower about seven heartbeats per election timeout, whatever
// else it sends. Any accepted request does the same job, so the gate holds a
// heartbeat back until the follower has had none for a while. It never answers in
// a follower's place: the leader's lease rests on real replies.

// Patience returns how long a follower may lag, or hear no commit index, and
// still count as current. It is also the election timeout of a permanent non-voter.
func Patience(election time.Duration) time.Duration { return max(2*election, time.Second) }

// CommitTimeout returns Raft's setting of that name. An idle follower hears the
// commit index every one to two of these; hints announce new commits at once.
func CommitTimeout(election time.Duration) time.Duration { return Patience(election) / 5 }

// NeverVotes reports whether a member is a non-voter that is not to be promoted.
func NeverVotes(view *fsm.View, id string) bool {
	m, _ := view.Member(id)
	return m.NonVoter && !slices.ContainsFunc(view.Servers, func(s fsm.Server) bool { return s.Voter && s.ID == id })
}

// contact is the last of Raft's own requests that a follower accepted.
type contact struct {
	term uint64
	sent time.Time
}

func (g *Gate) noteContact(id string, c contact) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if r := g.reachOf(id); c.sent.After(r.contact.sent) {
		r.contact = c
	}
}

// lastContact returns the zero value while a follower leaves heartbeats unanswered.
func (g *Gate) lastContact(id string) contact {
	g.mu.Lock()
	defer g.mu.Unlock()
	if r := g.reachOf(id); !r.lost {
		return r.contact
	}
	return contact{}
}

// Follows reports whether a node has recently accepted a request from this leader.
func (g *Gate) Follows(id string) bool {
	return id == g.ID || time.Since(g.lastContact(id).sent) < g.Progress.Patience
}

// heartbeatGap returns the longest pause between two requests to a follower.
func (g *Gate) heartbeatGap(id string) time.Duration {
	if view := g.State.View(); view.Version >= fsm.Version4 && NeverVotes(view, id) {
		return g.Progress.Patience / 2
	}
	return g.election / 3
}

// awaitHeartbeat waits until a heartbeat is due, and reports whether it is still wanted.
func (g *Gate) awaitHeartbeat(id string, term uint64) bool {
	for {
		last := g.lastContact(id)
		if last.term != term || last.sent.IsZero() {
			return true
		}
		wait := g.heartbeatGap(id) - time.Since(last.sent)
		if wait <= 0 {
			return true
		}
		select {
		case <-time.After(wait):
		case <-g.closed:
			return false
		}
		if !g.leadsTo(id, term) {
			return false
		}
	}
}

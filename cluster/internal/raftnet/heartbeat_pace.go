package raftnet

import (
	"time"

	"floe/fsm"
)

// Raft sends every follower about seven heartbeats per election timeout, which is most of an idle node's work. So the
// gate delays them: voters get three per election timeout, and a non-voter gets one only after a period without any
// request. The gate never responds in a follower's place, because the leader's lease depends on real responses.

// Patience returns how long a follower may lag, or receive no commit index, and still count as caught up. It is also
// the election timeout of a permanent non-voter.
func Patience(election time.Duration) time.Duration { return max(2*election, time.Second) }

// CommitTimeout returns the value for raft.Config.CommitTimeout. Raft repeats the commit index to an idle follower
// after one to two times this duration. It can be long, because hints (see hint.go) announce new commits at once.
func CommitTimeout(election time.Duration) time.Duration { return Patience(election) / 4 }

// NeverVotes reports whether a member is a non-voter that is not to be promoted.
func NeverVotes(view *fsm.View, id string) bool {
	m, _ := view.Member(id)
	return m.NonVoter && !Applied(view).IsVoter(id)
}

// contact holds the term and the send time of the last request from Raft that a follower accepted.
type contact struct {
	term uint64
	sent time.Time
}

func (g *Gate) recordContact(id string, c contact) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if r := g.linkTo(id); c.sent.After(r.contact.sent) {
		r.contact = c
	}
}

// lastContact returns a follower's last contact, or the zero value while it does not respond to heartbeats.
func (g *Gate) lastContact(id string) contact {
	g.mu.Lock()
	defer g.mu.Unlock()
	if r := g.linkTo(id); !r.lost {
		return r.contact
	}
	return contact{}
}

// Follows reports whether a node has recently accepted a request from this leader.
func (g *Gate) Follows(id string) bool {
	return id == g.ID || time.Since(g.lastContact(id).sent) < Patience(g.election)
}

// heartbeatDue returns when a follower's next heartbeat is due, given when the last request to it was sent.
func (g *Gate) heartbeatDue(id string, sent time.Time) time.Time {
	if NeverVotes(g.State.View(), id) {
		return sent.Add(Patience(g.election) / 2)
	}
	period := g.election / 3
	return g.opened.Add(sent.Sub(g.opened).Truncate(period) + period)
}

// awaitHeartbeat waits until a heartbeat is due, and reports whether it is still wanted.
func (g *Gate) awaitHeartbeat(id string, term uint64) bool {
	for {
		last := g.lastContact(id)
		if last.term != term || last.sent.IsZero() {
			return true
		}
		wait := time.Until(g.heartbeatDue(id, last.sent))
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

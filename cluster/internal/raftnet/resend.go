package raftnet

import (
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster/wake"
)

// A leader's Raft waits after a failed request to a follower before it sends
// entries again, twice as long each time, up to 10 s, and counts on while the
// follower is away. One that comes back would so be without changes for up to
// 10 s while heartbeats, which have a pause of their own, say that all is
// well. So the gate sends again itself, and Raft hears of no failure.

// Bounds of the pauses between two tries to send entries. The pause ends at
// once when the follower answers heartbeats again.
const (
	resendSoon  = 10 * time.Millisecond
	resendLater = time.Second
)

// reach is whether a node answers this leader's heartbeats.
type reach struct {
	lost    bool
	contact contact
	resumed wake.Broadcast
	sender  Sender

	replicated time.Time // when Raft last learnt that a request other than a heartbeat succeeded
}

// reachOf returns what is known of a node. The caller holds g.mu.
func (g *Gate) reachOf(id string) *reach {
	r := g.reached[id]
	if r == nil {
		r = &reach{}
		g.reached[id] = r
	}
	return r
}

// noteHeartbeat takes in whether a heartbeat was answered.
func (g *Gate) noteHeartbeat(id string, answered bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	r := g.reachOf(id)
	if answered && r.lost {
		r.resumed.Fire()
	}
	r.lost = !answered
}

func (g *Gate) noteReplicated(id string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.reachOf(id).replicated = time.Now()
}

// ReplicatedAfter reports whether Raft's replication to a node has made a step after t.
func (g *Gate) ReplicatedAfter(id string, t time.Time) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.reachOf(id).replicated.After(t)
}

// resumes returns a channel that is closed once the node answers heartbeats
// again, and whether it did not answer the last one.
func (g *Gate) resumes(id string) (resumed <-chan struct{}, lost bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	r := g.reachOf(id)
	return r.resumed.Next(), r.lost
}

// sendEntries sends the entries of a request, or the first of them, in batches.
func (g *Gate) sendEntries(id raft.ServerID, target raft.ServerAddress, r *raft.AppendEntriesRequest, reply *raft.AppendEntriesResponse) error {
	g.mu.Lock()
	sender := &g.reachOf(string(id)).sender
	g.mu.Unlock()
	exchange := func(batch *raft.AppendEntriesRequest, reply *raft.AppendEntriesResponse) error {
		return g.tryEntries(id, target, batch, reply)
	}
	return g.persist(string(id), r.Term, func() error {
		if g.WithoutRoom(string(id)) != "" {
			sender.Refused()
		}
		return sender.Send(r, reply, exchange)
	})
}

// persist sends entries until a try succeeds, or they need not be sent any
// more: the term is over, the node is no member, Raft stops.
func (g *Gate) persist(id string, term uint64, send func() error) error {
	for wait := resendSoon; ; wait = min(2*wait, resendLater) {
		resumed, _ := g.resumes(id)
		err := send()
		if err == nil || !g.waitToSend(id, term, resumed, wait) {
			return err
		}
	}
}

// awaitReach waits while the node answers no heartbeats. A snapshot is not
// sent before: what has begun to be sent can't be sent again from here.
func (g *Gate) awaitReach(id string, term uint64) {
	for {
		resumed, lost := g.resumes(id)
		if !lost || !g.waitToSend(id, term, resumed, resendLater) {
			return
		}
	}
}

// waitToSend waits, and tells whether to try again.
func (g *Gate) waitToSend(id string, term uint64, resumed <-chan struct{}, wait time.Duration) bool {
	// Looked at this often, as nothing says when a term is over.
	look := time.NewTicker(resendLater / 10)
	defer look.Stop()
	over := time.NewTimer(wait)
	defer over.Stop()
	for g.leadsTo(id, term) {
		select {
		case <-over.C:
			return g.leadsTo(id, term)
		case <-resumed:
			return true
		case <-look.C:
		case <-g.closed:
			return false
		}
	}
	return false
}

// Lost reports whether a node left the last heartbeat unanswered.
func (g *Gate) Lost(id string) bool {
	_, lost := g.resumes(id)
	return lost
}

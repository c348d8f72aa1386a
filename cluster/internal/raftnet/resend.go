package raftnet

import (
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster/wake"
)

// After a failed request, Raft backs off for up to 10 s before it sends entries again. Heartbeats have a shorter
// backoff, so a follower that comes back would look healthy and yet lack changes for that long. The gate therefore
// resends entries itself, and Raft sees no failure.

// Limits of the backoff between two attempts to send entries. The wait ends early when the follower responds to
// heartbeats again.
const (
	minResendDelay = 10 * time.Millisecond
	maxResendDelay = time.Second
)

// link is the state of this leader's communication with one node.
type link struct {
	lost    bool
	contact contact
	resumed wake.Broadcast
	sender  Sender

	replicated time.Time // when Raft last saw a request other than a heartbeat succeed
}

// linkTo returns the link to a node. The caller holds g.mu.
func (g *Gate) linkTo(id string) *link {
	r := g.links[id]
	if r == nil {
		r = &link{}
		g.links[id] = r
	}
	return r
}

func (g *Gate) recordHeartbeat(id string, answered bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	r := g.linkTo(id)
	if answered && r.lost {
		r.resumed.Fire()
	}
	r.lost = !answered
}

func (g *Gate) recordReplicated(id string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.linkTo(id).replicated = time.Now()
}

// ReplicatedAfter reports whether Raft's replication to a node has made progress after t.
func (g *Gate) ReplicatedAfter(id string, t time.Time) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.linkTo(id).replicated.After(t)
}

// resumes returns a channel that is closed once the node responds to heartbeats again. lost reports whether the node
// failed to respond to the last heartbeat.
func (g *Gate) resumes(id string) (resumed <-chan struct{}, lost bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	r := g.linkTo(id)
	return r.resumed.Next(), r.lost
}

// sendEntries sends the entries of a request, or a prefix of them, in batches.
func (g *Gate) sendEntries(id raft.ServerID, target raft.ServerAddress,
	r *raft.AppendEntriesRequest, reply *raft.AppendEntriesResponse) error {
	g.mu.Lock()
	sender := &g.linkTo(string(id)).sender
	g.mu.Unlock()
	exchange := func(batch *raft.AppendEntriesRequest, reply *raft.AppendEntriesResponse) error {
		return g.tryEntries(id, target, batch, reply)
	}
	return g.resend(string(id), r.Term, func() error {
		if g.NoSpaceCause(string(id)) != "" {
			sender.Refused()
		}
		return sender.Send(r, reply, exchange)
	})
}

// resend calls send until it succeeds, the term ends, the node is removed or Raft stops.
func (g *Gate) resend(id string, term uint64, send func() error) error {
	backoff := wake.Backoff{Min: minResendDelay, Max: maxResendDelay}
	for {
		resumed, _ := g.resumes(id)
		err := send()
		if err == nil || !g.waitToSend(id, term, resumed, backoff.Next()) {
			return err
		}
	}
}

// awaitResponsive waits until the node responds to heartbeats. It is called before a snapshot is sent, because a
// snapshot is read from a stream and the gate cannot resend it.
func (g *Gate) awaitResponsive(id string, term uint64) {
	for {
		resumed, lost := g.resumes(id)
		if !lost || !g.waitToSend(id, term, resumed, maxResendDelay) {
			return
		}
	}
}

// waitToSend waits before a retry, and reports whether the retry is still wanted.
func (g *Gate) waitToSend(id string, term uint64, resumed <-chan struct{}, wait time.Duration) bool {
	// No event signals the end of a term, so poll for it.
	poll, over := time.Tick(maxResendDelay/10), time.After(wait)
	for g.leadsTo(id, term) {
		select {
		case <-over:
			return g.leadsTo(id, term)
		case <-resumed:
			return true
		case <-poll:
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

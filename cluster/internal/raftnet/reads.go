package raftnet

import (
	"sync"

	"floe/cluster/wake"
)

// Reads confirms leadership for linearizable reads. Each read draws a ticket. A follower's response confirms only the
// tickets that were drawn before the request was sent, so a response that was already in flight confirms no later read.
// Raft's VerifyLeader cannot be used, because it counts such responses, and non-voters.
type Reads struct {
	Answered wake.Broadcast

	mu        sync.Mutex
	ticket    uint64 // the newest one drawn
	confirmed map[string]confirmation
	asking    map[string]bool // voters with an extra heartbeat in flight
}

// confirmation means that a node followed this leader in term after ticket was drawn.
type confirmation struct{ term, ticket uint64 }

func (c confirmation) covers(read confirmation) bool {
	return c.term == read.term && c.ticket >= read.ticket
}

func newReads() *Reads {
	return &Reads{confirmed: map[string]confirmation{}, asking: map[string]bool{}}
}

// Newest returns the last ticket drawn.
func (r *Reads) Newest() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.ticket
}

// Draw returns a new ticket, and the voters to which the caller must start sending heartbeats.
func (r *Reads) Draw(voters []string, self string) (ticket uint64, idle []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ticket++
	for _, id := range voters {
		if id != self && !r.asking[id] {
			r.asking[id] = true
			idle = append(idle, id)
		}
	}
	return r.ticket, idle
}

// AskAgain reports whether reads have begun since ticket. If not, it marks the voter as idle.
func (r *Reads) AskAgain(id string, ticket uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ticket == ticket {
		delete(r.asking, id)
	}
	return r.ticket != ticket
}

func (r *Reads) confirm(id string, c confirmation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if old := r.confirmed[id]; c.term >= old.term && !old.covers(c) {
		r.confirmed[id] = c
		r.Answered.Fire()
	}
}

// Majority reports whether a majority of the voters has confirmed a read.
func (r *Reads) Majority(voters []string, self string, term, ticket uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	count := 0
	for _, id := range voters {
		if id == self || r.confirmed[id].covers(confirmation{term, ticket}) {
			count++
		}
	}
	return 2*count > len(voters)
}

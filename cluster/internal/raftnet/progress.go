package raftnet

import (
	"fmt"
	"sync"
	"time"

	"floe/cluster/wake"
)

// Progress tracks the commit indexes that a follower receives, to measure its lag. The leader sends its commit index
// with entries, and otherwise every CommitTimeout. Heartbeats do not carry it, and continue while replication fails.
// Progress is safe for concurrent use.
type Progress struct {
	mu sync.Mutex
	// patience is how long a follower may receive no commit index, or lack a committed entry, and still be caught up.
	patience time.Duration

	heard time.Time
	// last is sampled at most every patience/2, and old is the previous sample. Lag is measured against old.
	old, last commitAt
}

// commitAt is a commit index and the time when it was received.
type commitAt struct {
	at    time.Time
	index uint64
}

func newProgress(election time.Duration) *Progress {
	return &Progress{patience: Patience(election), heard: time.Now()}
}

// Follow adapts the patience to the leader's election timeout.
func (p *Progress) Follow(election time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.patience = Patience(election)
}

// record stores the commit index of an accepted request. After a long gap without requests, the index immediately
// becomes the one that lag is measured against, because it may have been committed at any time during the gap.
func (p *Progress) record(now time.Time, commit uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	index := commitAt{now, max(commit, p.last.index)}
	switch {
	case now.Sub(p.heard) >= p.patience:
		p.old, p.last = index, index
	case now.Sub(p.last.at) >= p.patience/2:
		p.old, p.last = p.last, index
	}
	p.heard = now
}

// Lag returns a human-readable error if a node with that applied index is more than momentarily behind.
func (p *Progress) Lag(now time.Time, applied uint64) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if silence := now.Sub(p.heard); silence >= p.patience {
		return fmt.Errorf("it accepted no entries for %v", silence.Round(100*time.Millisecond))
	}
	if applied < p.old.index {
		return fmt.Errorf("it is %d entries behind", p.last.index-applied)
	}
	return nil
}

// LastHeard returns when a leader last sent more than a heartbeat.
func (p *Progress) LastHeard() time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.heard
}

// slowReportTTL is how long a node counts as slow after its leader last reported that it is.
const slowReportTTL = 10 * time.Second

// LeaderPace holds what a follower learns from the leader's hellos: the leader's election timeout, which determines its
// heartbeat rate, and whether this follower slows down changes. It is safe for concurrent use.
type LeaderPace struct {
	// Changed fires when the election timeout changes.
	Changed wake.Broadcast

	mu       sync.Mutex
	election time.Duration
	// delay is how long this node delayed each change, as reported at delayAt.
	delay   time.Duration
	delayAt time.Time
}

// Record stores the values from a leader's hello.
func (p *LeaderPace) Record(election, delay time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if delay > 0 {
		p.delay, p.delayAt = delay, time.Now()
	}
	if election = min(max(election, 0), time.Minute); election != p.election {
		p.election = election
		p.Changed.Fire()
	}
}

// ElectionOr returns the leader's election timeout, or own if it is unknown.
func (p *LeaderPace) ElectionOr(own time.Duration) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.election == 0 {
		return own
	}
	return p.election
}

// Slow returns an error while this node delays every change.
func (p *LeaderPace) Slow() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.delayAt) >= slowReportTTL {
		return nil
	}
	return fmt.Errorf("it is slow: it confirms every change about %v after the majority; "+
		"check its disk and its network", p.delay.Round(10*time.Millisecond))
}

package raftnet

import (
	"fmt"
	"sync"
	"time"

	"floe/cluster/wake"
)

// slowVerdictLasts is how long a node counts as slow after its leader last reported it.
const slowVerdictLasts = 10 * time.Second

// LeaderPace holds the timing from the leader's hellos: its election timeout, which determines its heartbeat rate, and
// whether this node delays its changes. It is safe for concurrent use.
type LeaderPace struct {
	// Changed fires when the election timeout changes.
	Changed wake.Broadcast

	mu       sync.Mutex
	election time.Duration
	// delay is how long this node delayed each change, as reported at delayAt.
	delay   time.Duration
	delayAt time.Time
}

// Record stores the values from a leader's hello. Older releases send neither.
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
	if time.Since(p.delayAt) >= slowVerdictLasts {
		return nil
	}
	return fmt.Errorf("it is slow: it confirms every change about %v after the majority; check its disk and its network",
		p.delay.Round(10*time.Millisecond))
}

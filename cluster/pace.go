package cluster

import (
	"fmt"
	"sync"
	"time"

	"floe/cluster/internal/raftnet"
	"floe/cluster/wake"
)

// slowVerdictLasts is how long a node counts as slow after its leader last said so.
const slowVerdictLasts = 10 * time.Second

// leaderPace holds what the leader's hellos say about time: its election timeout, which sets the pace of its
// heartbeats, and whether this node delays its changes. It is safe for concurrent use.
type leaderPace struct {
	// changed fires when the election timeout changes.
	changed wake.Broadcast

	mu       sync.Mutex
	election time.Duration
	// delay is how long this node delayed each change, as reported at delayAt.
	delay   time.Duration
	delayAt time.Time
}

// hear records a hello from the leader. Older releases send neither value.
func (p *leaderPace) hear(election, delay time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if delay > 0 {
		p.delay, p.delayAt = delay, time.Now()
	}
	if election = min(max(election, 0), time.Minute); election != p.election {
		p.election = election
		p.changed.Fire()
	}
}

// electionOr returns the leader's election timeout, or own if it is unknown.
func (p *leaderPace) electionOr(own time.Duration) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.election == 0 {
		return own
	}
	return p.election
}

// slow returns an error while this node delays every change.
func (p *leaderPace) slow() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.delayAt) >= slowVerdictLasts {
		return nil
	}
	return fmt.Errorf("it is slow: it confirms every change about %v after the majority; check its disk and its network", p.delay.Round(10*time.Millisecond))
}

// slowFollowers returns, on the leader, the followers that delay every change.
func (n *Node) slowFollowers() map[string]time.Duration {
	if h := n.half.Load(); h != nil {
		if v := h.trans.Visibility.Load(); v != nil {
			return v.Slow(time.Now())
		}
	}
	return nil
}

// electionTimeout returns the timeout that Raft should use now. A follower must wait at least as long as its leader,
// whose --timing may differ. A permanent non-voter waits longer, because the leader contacts it less often.
func (n *Node) electionTimeout() time.Duration {
	own := n.cfg.Timing.Election
	timeout := max(own, n.pace.electionOr(own))
	if raftnet.NeverVotes(n.View(), n.id) {
		return raftnet.Patience(timeout)
	}
	return timeout
}

package client

import (
	"time"

	"floe/transport/internal/tcpinfo"
)

const (
	// fastMaxRTO caps the retransmission interval during a network partition, so that delivery resumes soon after it
	// heals. defaultMaxRTO is the kernel's default.
	fastMaxRTO    = 2 * time.Second
	defaultMaxRTO = 2 * time.Minute
	// ackWithin is how long a retransmission may take to be acknowledged.
	ackWithin = 500 * time.Millisecond
	// failOverAfter is how long a node of another floe cluster may be unresponsive.
	failOverAfter = 4 * time.Second
)

// ackMonitor measures how long the peer's host has failed to acknowledge TCP segments. A process that is merely slow or
// paused does not count, because its kernel still acknowledges them.
type ackMonitor struct {
	since, lastTry time.Time
	tries          int
	unackedFor     time.Duration
}

// observe returns the time between the first and the latest unacknowledged retransmission. The time since then does not
// count, because the network may have recovered while TCP is still backing off.
func (s *ackMonitor) observe(now time.Time, state tcpinfo.Info) time.Duration {
	tries := state.Retransmits + state.Probes
	if tries == 0 || s.tries == 0 || state.SinceAck < now.Sub(s.since) {
		*s = ackMonitor{since: now, lastTry: now, tries: tries}
	}
	if now.Sub(s.lastTry) >= ackWithin {
		s.unackedFor = s.lastTry.Sub(s.since)
	}
	if tries != s.tries {
		s.tries, s.lastTry = tries, now
	}
	return s.unackedFor
}

// hostUnresponsive reports whether the peer's host has acknowledged nothing for too long. TCP rides out shorter
// partitions without losing data.
func (c *conn) hostUnresponsive(now time.Time) bool {
	state, _ := c.unacked.socket.Info() // zero if unavailable, which counts as responsive
	timeout := c.timeout(c.client.config.Timeouts.Stall)
	if fast := state.Retransmits > 1; fast != c.fastRetransmit {
		c.fastRetransmit = fast
		maxRTO, userTimeout := defaultMaxRTO, time.Duration(0)
		if fast {
			maxRTO, userTimeout = fastMaxRTO, timeout+2*defaultMaxRTO
		}
		// Without a user timeout the kernel counts retransmissions, and faster ones would make it give up early.
		if err := tcpinfo.SetUserTimeout(c.raw, userTimeout); err == nil {
			_ = tcpinfo.SetMaxRTO(c.raw, maxRTO) // older kernels lack it
		}
	}
	unackedFor := c.acks.observe(now, state)
	return unackedFor >= timeout || unackedFor >= failOverAfter && c.canRetryAll()
}

// sinceSending returns how long ago TCP was last seen to work on a request. No reply is due before that has arrived.
func (c *conn) sinceSending(now time.Time) time.Duration {
	const heartbeatSize = 100                // at most, with TLS
	unacked, _ := c.unacked.socket.Unacked() // zero if unavailable
	state, _ := c.unacked.socket.Info()
	if unacked > heartbeatSize {
		c.lastSending = now.Add(-state.SinceSend)
	}
	return now.Sub(c.lastSending)
}

// canRetryAll reports whether the connection can be dropped without losing events. That is so if it carries only
// fail-fast calls and links to floe clusters, which detect duplicates.
func (c *conn) canRetryAll() bool {
	if c.unacked.used() {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for s := range c.attached {
		switch s := s.(type) {
		case *link:
			if s.firstCluster == "" { // unlike origin, it needs no lock
				return false
			}
		case *call:
			if s.wait == keepWaiting {
				return false
			}
		default:
			return false
		}
	}
	return true
}

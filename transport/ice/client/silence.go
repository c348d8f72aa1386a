package client

import "time"

// tcpState is what the kernel knows about the peer's host.
type tcpState struct {
	retransmits, probes int // unanswered, in a row
	sinceAck            time.Duration
}

const (
	// eagerPause is the longest pause between retransmissions during a network
	// cut, so that delivery resumes soon after it. defaultPause is the kernel's.
	eagerPause   = 2 * time.Second
	defaultPause = 2 * time.Minute
	// ackWithin is how long the last attempt may take to be acknowledged.
	ackWithin = 500 * time.Millisecond
	// failOverAfter is how long a node of another floe cluster may be silent.
	failOverAfter = 4 * time.Second
)

// silence measures for how long the peer's host has acknowledged nothing. The
// host of a slow or paused program still answers, and is not silent.
type silence struct {
	since, lastTry time.Time
	tries          int
	proven         time.Duration
}

// observe returns the time from the first unanswered attempt to the latest.
// The time after that does not count: the network may be back already, with
// TCP still backing off.
func (s *silence) observe(now time.Time, state tcpState) time.Duration {
	tries := state.retransmits + state.probes
	if tries == 0 || s.tries == 0 || state.sinceAck < now.Sub(s.since) {
		*s = silence{since: now, lastTry: now, tries: tries}
	}
	if now.Sub(s.lastTry) >= ackWithin {
		s.proven = s.lastTry.Sub(s.since)
	}
	if tries != s.tries {
		s.tries, s.lastTry = tries, now
	}
	return s.proven
}

// unheard reports whether the peer's host has been silent for too long. Until
// then TCP bridges a cut, and nothing is lost.
func (c *conn) unheard(now time.Time) bool {
	state, timeout := readTCPState(c.raw), c.client.config.SendTimeout
	if eager := state.retransmits > 1; eager != c.eager {
		if c.eager = eager; eager {
			setRetransmission(c.raw, eagerPause, timeout+2*defaultPause)
		} else {
			setRetransmission(c.raw, defaultPause, 0)
		}
	}
	silent := c.silence.observe(now, state)
	return silent >= timeout || silent >= failOverAfter && c.repeatable()
}

// repeatable reports whether giving up the connection loses no event: it
// carries only calls, and links to floe clusters, which recognize repeats.
func (c *conn) repeatable() bool {
	if c.unacked.used() {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for s := range c.attached {
		switch s := s.(type) {
		case *link:
			if s.origin == "" {
				return false
			}
		case *call:
			if s.wait == patiently {
				return false
			}
		default:
			return false
		}
	}
	return true
}

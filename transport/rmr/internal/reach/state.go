package reach

import (
	"time"

	"floe/cluster/wake"
)

const (
	maxFailures = 2 // consecutive failures that make an address dead
	// A dead address must respond for minRecovery before it counts as alive again. This time doubles whenever the
	// address dies again, up to maxRecovery.
	minRecovery = time.Second
	maxRecovery = time.Minute
)

// State sums up this node's probes of one address.
type State struct {
	// Last is the outcome of the latest probe.
	Last Outcome

	connected       bool // the observer holds a connection to it
	probes          int
	failed          int // consecutive failures
	repeated        int // consecutive probes with the outcome Last
	dead            bool
	recoveringSince time.Time     // the first success since it was found dead
	recovery        time.Duration // how long the address must respond to count as alive
	backoff         wake.Backoff  // yields the next value of recovery
}

// Settled reports whether the address has been probed often enough that it would be dead if it were down.
func (s State) Settled() bool { return s.probes >= maxFailures }

// Failing reports whether the latest probes have failed, in any way.
func (s State) Failing() bool { return s.failed >= maxFailures }

// Silent reports whether the latest probes had the outcome [Silent], and no connection shows that the host is up.
func (s State) Silent() bool { return !s.connected && s.Last == Silent && s.repeated >= maxFailures }

// Dead reports whether the address is failing, or has not responded for its recovery time since.
func (s State) Dead() bool { return s.dead }

// record adds the outcome of one probe.
func (s *State) record(outcome Outcome, now time.Time) {
	s.probes++
	if outcome != s.Last {
		s.Last = outcome
		s.repeated = 0
	}
	s.repeated++
	if outcome != Accepted {
		s.failed++
		s.recoveringSince = time.Time{}
		if s.Failing() && !s.dead {
			s.dead = true
			s.backoff.Min, s.backoff.Max = minRecovery, maxRecovery
			s.recovery = s.backoff.Next()
		}
		return
	}
	s.failed = 0
	switch {
	case !s.dead:
	case s.recoveringSince.IsZero():
		s.recoveringSince = now
	case now.Sub(s.recoveringSince) >= s.recovery:
		s.dead = false
	}
}

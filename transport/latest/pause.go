package latest

import (
	"context"
	"time"

	"floe/cluster/wake"
)

// A node that was frozen cannot tell the events that have waited in its sockets from new ones. Its clock dates both back, so
// they lose against what other nodes have accepted meanwhile. To refuse such an event, instead of confirming one that is bound to
// lose, it first hears those nodes.

// catchUpTime limits how long publishers wait for that. A member may be down.
const catchUpTime = time.Second

// catchingUp returns how much longer a publisher has to wait, or 0.
func (s *Store) catchingUp() time.Duration {
	c := &s.clock
	c.now()
	if c.hasResumed {
		c.hasResumed = false
		s.catchUpBy = c.read + catchUpTime
		for i := range s.inlets {
			i.want(noSurvey)
		}
	}
	if s.catchUpBy == 0 {
		return 0
	}

	c.resumed = c.read + afterPause // the old events are still unread
	if c.read >= s.catchUpBy || s.hearsAllMembers() {
		s.catchUpBy = 0
		return 0
	}
	return s.catchUpBy - c.read
}

func (s *Store) hearsAllMembers() bool {
	for i := range s.inlets {
		if !i.hasAll() {
			return false
		}
	}
	return len(s.inlets) >= len(s.view.Servers)-1
}

// lockForPublish is lock for an event whose publisher can be refused.
func (s *Store) lockForPublish() {
	for {
		s.lock()
		left := s.catchingUp()
		if left == 0 {
			return
		}

		progress := s.progress.Next()
		s.unlock()
		wake.After(context.Background(), left, progress)
	}
}

// watchForPauses must be called at least each checkEvery while on is set.
func (s *Store) watchForPauses(on bool) {
	s.lock()
	defer s.unlock()
	s.catchingUp()
	s.clock.watching = on
}

// isOutdated reports whether the key of s.name has a newer value than a new stamp, which happens only after a pause. slot may be nil.
func (s *Store) isOutdated(t *topic, slot *slot, at stamp) bool {
	if !s.clock.datesBack() {
		return false
	}
	if slot != nil {
		return s.clock.compare(slot.key.newest.value.stamp, at) > 0
	}
	k := t.keys[keyOfName(string(s.name))]
	return k != nil && s.clock.compare(k.newest.value.stamp, at) > 0
}

package manager

import (
	"bytes"
	"time"
)

// deltaTrial finds out whether the program on a connection acknowledges route
// deltas. Before release 4.4.3 the library applies them in silence. Until the
// first delta is acknowledged, later route changes go as whole tables.
type deltaTrial struct {
	id     string // of the first delta
	ends   time.Time
	passed bool
}

func (t *deltaTrial) sent(c *content, ends time.Time) {
	if t.id == "" && c.routeDelta() {
		t.id, t.ends = c.id, ends
	}
}

func (t *deltaTrial) answered(a *answer) { t.passed = t.passed || t.id != "" && a.For(t.id) }

// open reports whether the first delta is still unacknowledged.
func (t *deltaTrial) open() bool { return t.id != "" && !t.passed }

func (c *content) routeDelta() bool {
	return len(c.texts) > 0 && bytes.HasPrefix(c.texts[0], []byte("updatert"))
}

// awaitFirstDelta stops waiting for an acknowledgement that an old library never
// sends, or returns how long the wait goes on.
func (s *session) awaitFirstDelta(now time.Time) time.Duration {
	if left := s.conn.deltas.ends.Sub(now); left > 0 || s.conn.untaken() {
		return min(max(left, readTime/10), s.out.due.Sub(now), s.untilOver())
	}
	s.out = nil
	return 0
}

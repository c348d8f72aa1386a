package manager

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"

	"floe/cluster/wake"
)

// This file protects apps from split tables that arrive on two connections at once. See "Split tables" in DESIGN.md.

const (
	// drainTime is how long a running app is given to empty its other sockets. The library's reader thread only copies
	// messages to a queue, so a full socket takes it a few milliseconds.
	drainTime = 250 * time.Millisecond
	// libraryQueue is the number of messages that this queue holds. The library drops further ones.
	libraryQueue = 4095
)

// withoutCount removes the count from the end record of a split table. If another table has interrupted this one, the
// library ignores an end record without a count, and crashes on one with a count. Only updatert is safe either way.
//
// Only a count shows that the library's queue has dropped routes, so a full table that could overflow it ends twice. The
// counted end of an updatert closes any open table, but is ignored until the app has had a full one.
func withoutCount(texts [][]byte) [][]byte {
	n := len(texts)
	if n < 2 || bytes.HasPrefix(texts[0], []byte("updatert")) {
		return texts
	}
	last := texts[n-1]
	count := bytes.LastIndexByte(last, '|')
	records, full := bytes.CutSuffix(last[:count], []byte("newrt|end"))
	if !full || n <= libraryQueue {
		return append(texts[:n-1:n-1], slices.Concat(last[:count], []byte("\n")))
	}
	texts = texts[: n-1 : n-1]
	if len(records) > 0 { // both ends might not fit into their message
		texts = append(texts, records)
	}
	return append(texts, fmt.Appendf(nil, "updatert|end%snewrt|end\n", last[count:]))
}

// drainState records whether the app on a dialed connection has read what earlier connections sent to it.
type drainState struct {
	done     bool
	checking bool
	overdue  time.Time // when the check has taken so long that the peer may not be the app
}

// awaitTurn returns how long a table of that many messages must still wait, so that it does not mix with another.
func (s *session) awaitTurn(in *inputs, messages int) time.Duration {
	if messages > 1 || s.cfg.Chunk > 0 {
		if wait := s.awaitDrain(in); wait > 0 {
			return wait
		}
	}

	// An app that was redialed may have restarted, and may be about to send a request. Wait for that request, because
	// the messages of this table must not interleave with those of the response. A session that only changed the
	// address of a running app has no such doubt.
	if messages > 1 && !s.conn.accepted && s.progress.lastSent != nil && s.status.read == 0 {
		return requestTime - in.now.Sub(s.conn.opened)
	}
	return 0
}

// awaitDrain returns how long a table must still wait for the app to empty its other sockets.
func (s *session) awaitDrain(in *inputs) time.Duration {
	c := s.conn
	switch d := &c.drain; {
	case c.accepted || d.done:
		return 0
	case !d.checking:
		d.checking, d.overdue = true, in.now.Add(s.cfg.AckTimeout)
		s.emit(checkDrained{c})
		return s.cfg.AckTimeout
	case in.now.Before(d.overdue):
		return d.overdue.Sub(in.now)
	}
	s.status.err = "it is not reading, so its table is held back"
	if c.missedAck = true; c.suspect() {
		return s.dial(in)
	}
	return idleWait
}

// watchForResume starts the check for an app that got a table without one, and has not acknowledged it. That app may be
// paused with an older table in another socket, which it may read last. It returns the time until the next check.
func (s *session) watchForResume(in *inputs) time.Duration {
	c := s.conn
	if !c.unconfirmed() || c.drain.done || c.drain.checking {
		return idleWait
	}
	if wait := c.silentSince.Add(readTime).Sub(in.now); wait > 0 {
		return wait
	}
	s.awaitDrain(in)
	return idleWait
}

// onDrained repeats any table that was sent before the app had emptied its other sockets.
func (s *session) onDrained(c *conn) {
	if c == s.conn {
		s.invalidate()
		c.drain = drainState{done: true}
	}
}

// hasDrained reports whether the app at address has been reading for drainTime. A slow second response means that it was
// paused again in between.
func (m *Manager) hasDrained(ctx context.Context, address string) bool {
	if !m.cfg.isReading(ctx, address) || !wake.After(ctx, drainTime) {
		return false
	}
	began := time.Now()
	return m.cfg.isReading(ctx, address) && time.Since(began) < readTime
}

package manager

import (
	"context"
	"errors"
	"io"
	"time"

	"floe/cluster/wake"
)

// This file finds out, without an acknowledgement, that an app has read what was sent to it. See "Waiting for E2
// terminations" in DESIGN.md.

// parseTime is how long a running app is given to apply a table that is in its socket. An app that took a while to react to
// isReading is on a busy host, and gets longer.
func parseTime(bytes int, reaction time.Duration) time.Duration {
	return min(40*time.Millisecond+4*reaction, promptAck/2) + time.Duration(bytes)*100*time.Millisecond>>20
}

// hasRead performs a checkRead.
func (m *Manager) hasRead(ctx context.Context, c checkRead) bool {
	began := time.Now()
	return m.cfg.isReading(ctx, c.address) && wake.After(ctx, parseTime(c.table.size, time.Since(began)))
}

// untilReceipt returns the time until the table in flight needs a checkRead. Only an app that callers wait for needs one,
// and only if it may be mute. An app that merely parses slowly must not get tables faster than it acknowledges them.
func (s *session) untilReceipt(in *inputs) time.Duration {
	c, wanted := s.conn, in.awaited || s.status.promptAcks < in.promptNeeded
	switch {
	case !wanted || s.inflight.read || c.checkingRead:
		return idleWait
	case c.missedAck || c.unconfirmed() || s.status.read != 0:
		return 0
	case s.progress.lateTablePossible || len(s.progress.resendAt) > 0: // a late table may have muted it just now
		return c.silentSince.Add(promptAck).Sub(in.now)
	}
	return idleWait
}

// checkReceipt starts a checkRead if one is due and TCP has delivered the table. It returns the time until the next check.
func (s *session) checkReceipt(in *inputs, t tick) time.Duration {
	if wait := s.untilReceipt(in); wait > 0 {
		return wait
	}
	if t.queued {
		return min(time.Millisecond+in.now.Sub(s.status.sentAt)/4, readTime)
	}
	address := s.conn.remote
	if s.conn.accepted {
		address = first(s.control)
	}
	s.conn.checkingRead = true
	s.emit(checkRead{s.conn, s.inflight, address})
	return idleWait
}

// onTableRead releases the callers that wait for a table. The table stays in flight, because it may yet be acknowledged.
func (s *session) onTableRead(in *inputs, r tableRead) {
	if r.conn == s.conn {
		s.conn.checkingRead = false
	}
	if r.table == s.inflight {
		r.table.read, s.status.read = true, r.table.snapshot.version
		s.noteSpeed(in)
	}
}

// check calls passes in the background until it succeeds, and then gives the session result. It gives up when c closes.
func (d *driver) check(c *conn, result event, passes func(context.Context) bool) {
	d.m.spawn(func() {
		ctx, cancel := context.WithCancel(d.m.ctx)
		defer cancel()
		d.m.spawn(func() {
			wake.On(ctx, c.done, d.done)
			cancel()
		})
		for !passes(ctx) {
			if !wake.After(ctx, readTime) {
				return
			}
		}
		select {
		case d.checked <- result:
		case <-ctx.Done():
		}
	})
}

// isReading opens a connection, closes its sending side, and waits for the peer to close the other. The kernel of a
// paused app accepts connections and data, but only a running app closes. No message is sent, because any table record
// would disturb an open table, and some apps cannot acknowledge.
func (c *Config) isReading(ctx context.Context, address string) bool {
	nc, err := c.connect(ctx, address)
	if err != nil {
		return false
	}
	defer nc.Close()
	defer context.AfterFunc(ctx, func() { _ = nc.Close() })()
	half, ok := nc.(interface{ CloseWrite() error })
	if !ok {
		return true // the connections of a custom Config.Dial may offer no way to find out
	}
	if half.CloseWrite() != nil {
		return false
	}
	_, err = nc.Read(make([]byte, 1))
	return errors.Is(err, io.EOF)
}

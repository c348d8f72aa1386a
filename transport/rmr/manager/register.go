package manager

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"floe/fsm"
	"floe/transport/internal/listen"
)

// registration is the attempt to have an app committed.
type registration struct {
	cancel context.CancelFunc
	done   chan uint64 // gets the serial
	since  uint64      // a registration after this one is a later one

	stored   atomic.Bool // it is on disk
	answerBy time.Time
}

// delays reports whether the answer still waits for the registration to be durable.
// It goes on waiting while the disk makes progress with other registrations.
func (r *registration) delays(now time.Time, progress *time.Time) bool {
	if r != nil && progress != nil {
		r.answerBy = latest(r.answerBy, progress.Add(answerWait))
	}
	return r != nil && !r.stored.Load() && now.Before(r.answerBy)
}

// result is nil while nothing is under way.
func (r *registration) result() <-chan uint64 {
	if r == nil {
		return nil
	}
	return r.done
}

func (r *registration) stop() {
	if r != nil {
		r.cancel()
	}
}

// register has the app committed as this node's, in the background: its
// request is answered with or without a leader.
func (s *session) register() {
	s.reg.stop()
	ctx, cancel := context.WithCancel(s.m.ctx)
	v := s.m.cfg.Group.View()
	r := &registration{cancel: cancel, done: make(chan uint64, 1), since: v.Index + v.Shift, answerBy: time.Now().Add(answerWait)}
	peer, from := listen.IP(s.conn.nc), "rtg "+s.conn.nc.RemoteAddr().String()
	op := fsm.RegisterApp{Name: s.name, Control: s.control, Node: s.m.node, Time: time.Now().UnixNano()}
	p := pending{Cluster: v.ClusterID, Since: r.since, Name: op.Name, Control: op.Control, Time: op.Time}
	s.m.spawn(func() {
		s.m.keepPending(ctx, p, func() { r.stored.Store(true); s.poke(s.wake) })
	})
	if s.m.spawn(func() {
		if wait := time.Duration(0); !s.m.cfg.Exempt(peer) {
			wait = s.m.limiters.reserve(peer, time.Now())
			waitFor(ctx, nil, wait)
		}
		s.m.register(ctx, op, from, r.done)
	}) {
		s.reg = r
	}
}

// register retries op until it is committed or ctx is done, and sends the new serial on done.
func (m *Manager) register(ctx context.Context, op fsm.RegisterApp, from string, done chan<- uint64) {
	for n := 0; ctx.Err() == nil; n++ {
		limited, cancel := context.WithTimeout(ctx, 10*time.Second)
		result, err := m.cfg.Group.Propose(limited, op, from)
		cancel()
		if err == nil {
			done <- result.Serial
			return
		}
		if ctx.Err() == nil {
			m.warnings.Warn("app could not be registered, trying again", "app", op.Name, "error", err)
		}
		waitFor(ctx, m.cfg.Group.LeaderChanged(), pauses(n+1, maxRetry))
	}
}

// moves logs that an app asks from other addresses than before.
func (m *Manager) moves(app string, a *tableRequest) {
	if was, known := m.cfg.Group.View().App(app); known && !was.Dialed && !slices.Equal(was.Control, a.control) {
		m.warnings.WarnOf(app, "app asks from another address: an earlier process of this name is served while it stays connected", "app", app, "peer", a.conn.nc.RemoteAddr(), "address", a.control, "before", was.Control)
	}
}

// registered: from now on the app is served also unasked.
func (s *session) registered(serial uint64) {
	s.reg.stop()
	s.reg = nil
	s.serial, s.foreign = serial, false
	s.noteAck()
}

// expire has an app forgotten that gave no sign of life for long. A connection
// that stays open is one. A dialed app stays for as long as it is known.
func (s *session) expire(now time.Time) {
	if s.conn != nil || s.listens || now.Before(s.forgetAt) || !s.allowed() {
		return
	}
	op := fsm.ForgetApps{Apps: []fsm.AppRef{{Name: s.name, Serial: s.serial}}}
	switch {
	case now.Sub(s.heard) >= s.m.cfg.Expire:
		op.Reason = "no sign of life for " + s.m.cfg.Expire.String()
	case s.dialWait > 0 && s.superseded(now): // all its addresses were tried
		op.Reason = "unreachable, and another process has its name"
	default:
		return
	}
	s.forgetAt = now.Add(time.Minute)
	s.m.spawn(func() {
		ctx, cancel := context.WithTimeout(s.m.ctx, 10*time.Second)
		defer cancel()
		if _, err := s.m.cfg.Group.Propose(ctx, op, "route manager"); err != nil {
			s.m.log.Debug("app not forgotten", "app", s.name, "error", err)
			return
		}
		s.m.log.Info("app forgotten", "app", s.name, "reason", op.Reason)
	})
}

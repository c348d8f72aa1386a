package manager

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"syscall"
	"time"
)

// dialed is how an attempt to connect came out.
type dialed struct {
	nc      net.Conn
	address string
	err     error
}

// reach connects to the app, and returns when there is something to do.
func (s *session) reach(now time.Time) time.Duration {
	switch {
	case s.dials != nil || !s.allowed() || len(s.control) == 0:
		return never
	case now.Before(s.dialAt):
		return s.dialAt.Sub(now)
	}
	address := s.control[s.dialNext%len(s.control)]
	s.dialNext++
	if s.conn != nil && (s.conn.address == address || !slices.Contains(s.control, s.conn.address)) { // all others were tried
		s.dialAt = now.Add(s.m.cfg.Redial)
		return s.m.cfg.Redial
	}
	dials := make(chan dialed, 1)
	if s.m.spawn(func() { dials <- s.m.dial(s.m.ctx, address) }) {
		s.dials = dials
	}
	return never
}

// lookElsewhere tries the app's other addresses while nobody answers at this
// one, and returns when there is something to do.
func (s *session) lookElsewhere(now time.Time) time.Duration {
	if s.conn == nil || !s.conn.suspect() {
		return never
	}
	return s.reach(now)
}

// move leaves a connection where nobody answers. What was sent there may have reached
// the app all the same: it is left time to read it, and may do so after what it is sent next.
func (s *session) move() {
	if s.out != nil {
		s.retryAt = s.out.read
	}
	s.part()
	s.conn, s.out, s.repeatAt = nil, nil, time.Time{}
	s.astray, s.torn = true, s.torn || s.m.cfg.Chunk > 0
}

func (m *Manager) dial(ctx context.Context, address string) dialed {
	if m.isManagerAddress(address) {
		return dialed{nil, address, fmt.Errorf("%s is a listener of this cluster", address)}
	}
	if m.cfg.Group.View().Routes.Facts.IsDataPort(address) {
		return dialed{nil, address, fmt.Errorf("%s is a data port: set RMR_CTL_PORT and RMR_RTG_SVC so that the program asks", address)}
	}
	ctx, cancel := context.WithTimeout(ctx, m.cfg.DialTimeout)
	defer cancel()
	nc, err := m.cfg.Dial(ctx, "tcp", address)
	return dialed{nc, address, err}
}

// connected takes a connection that was dialled, unless the app has come by
// itself, or it leads where the one there is does.
func (s *session) connected(d dialed) {
	s.dials = nil
	if d.err == nil || d.address == first(s.control) {
		s.portClosed = errors.Is(d.err, syscall.ECONNREFUSED)
	}
	if d.err != nil {
		if s.conn == nil {
			s.failed(d)
		}
		return
	}
	if s.conn != nil && s.conn.suspect() && s.conn.nc.RemoteAddr().String() != d.nc.RemoteAddr().String() {
		s.move()
	}
	c := newConn(s.m, d.nc)
	c.address = d.address
	if s.conn != nil || s.m.ctx.Err() != nil || !s.m.addConn(c) {
		_ = d.nc.Close()
		return
	}
	c.belongsTo(s)
	s.conn = c
	s.setStatus(func(st *status) { st.connected, st.address = true, d.address })
}

// firstRedial is the first pause between attempts to reach an app.
const firstRedial = 100 * time.Millisecond

// failed has the next address tried at once and, after the last, the first
// again after a pause.
func (s *session) failed(d dialed) {
	s.setStatus(func(st *status) { st.connected, st.err = false, "unreachable: "+d.err.Error() })
	s.lostListener()
	if len(s.control) > 0 && s.dialNext%len(s.control) != 0 {
		s.dialAt = time.Now()
		return
	}
	s.backOff()
}

// backOff doubles the pause before the next attempt, up to a limit.
func (s *session) backOff() {
	round := time.Duration(len(s.control)) * s.m.cfg.DialTimeout // what the addresses take, at the longest
	s.dialWait = min(max(2*s.dialWait, firstRedial), max(firstRedial, s.m.cfg.Redial-round))
	if s.listens {
		s.dialWait = min(s.dialWait, listenerRedial)
	}
	s.dialAt = time.Now().Add(s.dialWait)
}

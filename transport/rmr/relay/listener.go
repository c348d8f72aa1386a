package relay

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"floe/transport/internal/listen"
	"floe/transport/rmr/proto"
)

// listener is one listener with its connections.
type listener struct {
	relay    *Relay
	mode     mode
	socket   net.Listener
	gate     *listen.Gate
	received atomic.Uint64
}

// maxAnswers and maxAnswerBytes bound what waits to go back to a sender. It
// takes a connection to make us keep that, so it is little.
const (
	maxAnswers     = 1000
	maxAnswerBytes = 1 << 20
)

// inlet is a connection that was accepted. Its outbox has the answers for
// who opened it.
type inlet struct {
	outbox
	id       uint64
	listener *listener
	addr     netip.Addr
	keptOut  spans // types that may not come from addr
	in       *link
	router   *router
}

// serve accepts connections until the listener closes. Errors such as a lack
// of file descriptors pass.
func (ln *listener) serve() error {
	err := ln.gate.Serve(ln.relay.ctx.Done(), ln.socket.Accept, ln.accept)
	if ln.relay.ctx.Err() != nil || ln.relay.stopping.Load() {
		return nil
	}
	return fmt.Errorf("RMR listener %s: %w", ln.socket.Addr(), err)
}

func (ln *listener) accept(nc net.Conn) {
	addr := addressOf(nc.RemoteAddr()).Addr()
	l := newLink(ln.relay, nc)
	l.tally = &ln.received
	c := &inlet{outbox: newOutbox(ln.relay, maxAnswers, maxAnswerBytes), listener: ln, addr: addr, keptOut: ln.relay.cfg.Access.keptOut(addr), in: l}
	c.to = nc.RemoteAddr().String()
	c.link, c.disconnected, c.unlinked = l, c.broken, func() {}
	c.router = newRouter(ln.relay, ln.mode, &l.debts)
	if !ln.relay.enter(c) {
		l.close()
		ln.gate.Release(nc)
	}
}

// run takes messages until the connection ends. It never waits for anybody else: a
// sender whose write blocks stands still.
func (c *inlet) run() {
	err := c.in.each(c.take)
	if errors.Is(err, proto.ErrFrame) {
		c.listener.gate.BadInput(c.in.nc.RemoteAddr(), err)
	}
	c.relay.leave(c)
	c.listener.gate.Release(c.in.nc)
}

func (c *inlet) take(frame []byte, m *proto.Message) {
	if len(c.keptOut) > 0 && c.keptOut.has(m.Type) {
		c.refuse(m)
		return
	}
	if m.Type == typeAlarm {
		c.relay.alarms.note(m, time.Now())
	}
	switch reason, ok := c.router.route(frame, m, c); {
	case ok:
	case reason == NoEntry && m.Type == typeAlarm: // it was for us
	case reason == NoEntry && m.Type == typeHealth:
		c.answerHealth(m)
	default:
		if m.Type == proto.TypeTable {
			c.relay.tables.Add(1)
			c.listener.gate.WarnOf(c.addr, "table data from a peer, ignored", "peer", c.in.nc.RemoteAddr(), "source", string(m.Src))
		} else {
			c.listener.lost(c.addr, reason, m, c.in.nc.RemoteAddr())
		}
		c.relay.dropped[reason].Add(1)
	}
}

// broken ends the connection: its reader does the rest.
func (c *inlet) broken(l *link, _ error) {
	l.close()
	c.mu.Lock()
	c.link = nil
	c.mu.Unlock()
}

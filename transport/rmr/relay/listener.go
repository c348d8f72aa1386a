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

// listener is one listening socket with its connection limits and counters.
type listener struct {
	relay    *Relay
	mode     mode
	socket   net.Listener
	gate     *listen.Gate
	received atomic.Uint64
}

// maxAnswers and maxAnswerBytes limit the replies queued on one inbound connection. They are small because any client
// can fill this queue.
const (
	maxAnswers     = 1000
	maxAnswerBytes = 1 << 20
)

// inbound is an accepted connection. Its outbox holds the replies for the application that opened it.
type inlet struct {
	outbox
	id       uint64
	listener *listener
	addr     netip.Addr
	keptOut  spans // message types that addr may not send
	in       *link
	router   *router
}

// serve accepts connections until the listener closes. It survives temporary errors, such as a lack of file
// descriptors.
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

// run routes messages until the connection closes. It never waits for a receiver, because an RMR application stalls
// while its write blocks.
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
	case reason == NoEntry && m.Type == typeAlarm: // the alarm was addressed to floe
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

// broken closes the connection. Its reading goroutine then cleans up.
func (c *inlet) broken(l *link, _ error) {
	l.close()
	c.mu.Lock()
	c.link = nil
	c.mu.Unlock()
}

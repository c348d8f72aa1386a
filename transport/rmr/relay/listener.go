package relay

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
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
type inbound struct {
	outbox
	id       uint64
	listener *listener
	addr     netip.Addr
	denied   spans // message types that addr may not send
	in       *link
	router   *router
	opened   time.Time
	sender   atomic.Pointer[origin] // a copy of router.peer.own for other goroutines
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
	l.counter = &ln.received
	c := &inbound{outbox: newOutbox(ln.relay, maxAnswers, maxAnswerBytes), listener: ln, addr: addr, in: l}
	c.denied = ln.relay.cfg.Access.deniedTypes(addr)
	c.to, c.opened = nc.RemoteAddr().String(), time.Now()
	c.link, c.disconnected, c.unlinked = l, c.broken, func() {}
	c.router = newRouter(ln.relay, ln.mode, &l.flushes)
	if !ln.relay.addInbound(c) {
		l.close()
		ln.gate.Release(nc)
	}
}

// run routes messages until the connection closes. It never waits for a receiver, because an RMR application stalls
// while its write blocks.
func (c *inbound) run() {
	err := c.in.each(c.handle)
	if errors.Is(err, proto.ErrFrame) {
		c.listener.gate.BadInput(c.in.nc.RemoteAddr(), err)
	}
	c.relay.removeInbound(c)
	c.listener.gate.Release(c.in.nc)
}

func (c *inbound) handle(frame []byte, m *proto.Message) {
	if len(c.denied) > 0 && c.denied.has(m.Type) {
		c.refuse(m)
		return
	}
	if m.Type == typeAlarm {
		c.relay.alarms.record(m, time.Now())
	}
	reason, ok := c.router.route(frame, m, c)
	if own := c.router.peer.own; own != c.sender.Load() {
		c.sender.Store(own)
	}
	switch {
	case ok:
	case reason == NoEntry && m.Type == typeAlarm: // the alarm was addressed to floe
	case reason == NoEntry && m.Type == typeHealth:
		c.answerHealth(m)
	default:
		if m.Type == proto.TypeTable {
			c.relay.tables.Add(1)
			c.listener.gate.WarnOf(c.addr, "table data from a peer, ignored",
				"peer", c.in.nc.RemoteAddr(), "source", string(m.Src))
		} else {
			c.listener.logDrop(c.addr, reason, m, c.in.nc.RemoteAddr())
		}
		c.relay.dropped[reason].Add(1)
	}
}

// broken closes the connection. Its reading goroutine then cleans up.
func (c *inbound) broken(l *link, _ error) {
	l.close()
	c.mu.Lock()
	c.link = nil
	c.mu.Unlock()
}

// dropMessages holds the log message for each drop reason that is logged.
var dropMessages = map[Reason]string{
	NoEntry:      "message dropped, no route for its type",
	UnknownMEID:  "message dropped, its MEID has no owner",
	DeadEndpoint: "message dropped, no endpoint is reachable",
	NoTopic:      "message dropped, there is no such topic",
	TooLarge:     "message dropped, it is too large for an event",
}

// logDrop logs an unroutable message, rate-limited per sender address and reason.
func (ln *listener) logDrop(from netip.Addr, why Reason, m *proto.Message, peer net.Addr, more ...any) {
	message, known := dropMessages[why]
	if !known {
		return
	}
	withheld, ok := ln.gate.May(message, from, time.Now())
	if !ok {
		return
	}
	ln.gate.Write(withheld, message, slices.Concat(logFields(m), more, []any{"peer", peer})...)
}

// logUnreachable logs a message that was dropped because its endpoint is unreachable, rate-limited per endpoint.
func (r *Relay) logUnreachable(endpoint string, m *proto.Message) {
	const message = "message dropped, its endpoint can't be reached"
	if withheld, ok := r.log.May(message, endpoint, time.Now()); ok {
		r.log.Write(withheld, message, append(logFields(m), "endpoint", endpoint)...)
	}
}

func logFields(m *proto.Message) []any {
	return []any{"type", m.Type, "subid", m.SubID, "meid", string(m.MEID), "source", string(m.Src)}
}

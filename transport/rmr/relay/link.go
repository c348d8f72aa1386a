package relay

import (
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"floe/transport/internal/tcpinfo"
	"floe/transport/rmr/proto"
	"floe/transport/socket"
)

// link is one TCP connection, read by one goroutine. Before each read, which may block, that goroutine flushes the
// outboxes that it has added frames to.
type link struct {
	relay  *Relay
	nc     net.Conn
	direct *socket.Conn // nil if non-blocking writes are not available
	opened time.Time
	pieces [][]byte // the writer's scratch buffer

	// Owned by the reading goroutine.
	frames   *proto.Reader
	received uint64 // frames read
	counted  uint64 // the value of received at the last Read
	flushes  flushList
	counter  *atomic.Uint64 // the listener's frame counter; may be nil

	reported atomic.Uint64 // a copy of counted for other goroutines

	began atomic.Int64 // when the current partial frame began, on Relay.clock; 0 if there is none
	late  atomic.Bool  // the connection was closed for exceeding FrameTimeout
}

func newLink(r *Relay, nc net.Conn) *link {
	keepAlive(nc)
	l := &link{relay: r, nc: nc, direct: socket.Wrap(nc), opened: time.Now()}
	if l.direct != nil {
		l.nc = l.direct
	}
	l.frames = proto.NewReader(l, r.cfg.Limit)
	return l
}

// keepAlive makes the kernel detect a dead peer as quickly as the RMR library does (SIconnect in src/rmr/si/src/si95).
func keepAlive(nc net.Conn) {
	if tcp := socket.TCP(nc); tcp != nil {
		_ = tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second, Count: 5})
	}
}

func (l *link) close() { _ = l.nc.Close() }

// unacked returns the number of bytes in the socket that the peer's host has not acknowledged, or 0 if that is unknown.
// After a close, any input from the peer would reset the connection and discard them.
func (l *link) unacked() int {
	n, _ := tcpinfo.Of(l.nc).Unacked()
	return n
}

// unsent returns the part of unacked that the peer has no room for. Unlike unacked, it is 0 for a busy but healthy peer.
func (l *link) unsent() int {
	info, _ := tcpinfo.Of(l.nc).Info()
	return info.Unsent
}

// Read implements io.Reader for l.frames. It first flushes pending outboxes and updates the frame timer and counter.
func (l *link) Read(b []byte) (int, error) {
	l.flushes.flush()
	switch fresh := l.received != l.counted; {
	case l.frames.Buffered() == 0:
		l.began.Store(0)
	case fresh || l.began.Load() == 0:
		l.began.Store(l.relay.clock.Load())
	}
	if l.counter != nil {
		l.counter.Add(l.received - l.counted)
	}
	l.counted = l.received
	l.reported.Store(l.counted)
	return l.nc.Read(b)
}

// each calls f for every message until the connection fails, and returns the error. An error that wraps proto.ErrFrame
// means that the peer sent bad input.
func (l *link) each(f func(frame []byte, m *proto.Message)) error {
	var m proto.Message
	for {
		frame, err := l.frames.Next()
		if err == nil {
			err = proto.Parse(frame, &m)
		}
		if err != nil {
			l.flushes.flush()
			if l.late.Load() {
				return fmt.Errorf("%w: incomplete after %s", proto.ErrFrame, l.relay.cfg.FrameTimeout)
			}
			return err
		}
		l.received++
		setLength(frame)
		f(frame, &m)
	}
}

// closeIfOverdue closes the connection if the current frame has exceeded FrameTimeout.
func (l *link) closeIfOverdue(now int64) {
	if began := l.began.Load(); began != 0 && now-began > int64(l.relay.cfg.FrameTimeout) {
		l.late.Store(true)
		l.close()
	}
}

// closeIfUnresponsive closes the connection if the peer's host has acknowledged nothing for about 6 s. The kernel would
// keep retransmitting for 15 minutes.
func (l *link) closeIfUnresponsive() {
	if l.direct != nil && l.direct.Silent() {
		l.close()
	}
}

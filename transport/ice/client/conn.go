package client

import (
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"floe/transport/delivery"
	"floe/transport/ice/proto"
	"floe/transport/internal/monotime"
	"floe/transport/internal/tcpinfo"
	"floe/transport/socket"
)

// conn is one outgoing connection or datagram socket.
//
// Lock order: writeMu, a source's lock, mu, pendingMu.
type conn struct {
	client  *Client
	address address
	raw     net.Conn // the dialed socket
	nc      net.Conn // the Ice stream: raw itself, or TLS or WebSocket on top of it
	limit   int
	wake    chan struct{}

	via       string      // the peer address of the node that relays the connection, if any
	inquiring atomic.Bool // set while inquire runs

	surveying atomic.Bool  // set while survey asks the other nodes
	excused   atomic.Int64 // until when (see monotime) the process was serving other nodes

	// writeMu is held by the current writer: either the connection's own goroutine, which may block, or a caller of
	// Flush, which never blocks.
	writeMu      sync.Mutex
	direct       *socket.Conn // for non-blocking writes; if nil, only the connection's goroutine writes
	partial      *batch       // the batch that Flush could not write completely, or nil
	partialSent  int          // number of bytes of partial that are already written
	recent       throughput
	nextID       int32
	carriesLinks bool // see prepareForLinks

	writing atomic.Bool // set during a batch write, which has its own timeout
	unacked unacked
	line    line

	// See liveness.go. The times are from monotime.
	servesSubscribers atomic.Bool  // set once a subscriber has attached
	blockedSince      atomic.Int64 // when the current write or the wait for the peer's close began, or 0
	stalled           atomic.Bool  // set if that has made no progress for its timeout
	hasRepeated       atomic.Bool  // set once Retry has given up on a request, which the process may still be working on
	probing           atomic.Bool  // set while a probe is in flight
	lastProbe         atomic.Int64 // when the last probe began
	lastGreeting      atomic.Int64 // when the process last accepted a connection
	lastVouched       atomic.Int64 // when another voter last vouched for the process, or 0

	// These fields are only used by check.
	acks           ackMonitor
	lastSending    time.Time       // see sinceSending
	lastAsked      time.Time       // see askVoters
	firstSeen      map[int32]int64 // when (see monotime) expireCalls first saw each pending request
	fastRetransmit bool            // whether the retransmission interval is currently capped

	mu           sync.Mutex
	state        connState
	cause        error // why the connection was closed
	ready        []source
	head         int // index of the next source in ready
	attached     map[source]struct{}
	heartbeatDue bool         // whether the writer should send a heartbeat
	pingDue      *proto.Proxy // the object that the writer should ping, or nil

	pendingMu      sync.Mutex
	pending        map[int32]requester
	pendingSince   int64 // when (see monotime) pending last became non-empty
	lastReply      int64 // when (see monotime) the last reply arrived, or 0
	firstAnswered  int32 // the earliest request that was answered since the last timeEvents, or 0
	latestAnswered int32 // the latest request that was ever answered, or 0

	// The times (see monotime) of the last read, the last write, and the last request or reply. Heartbeats do not
	// update lastUse.
	lastRead, lastWrite, lastUse atomic.Int64
	lastTwoway                   atomic.Int64 // when a write last restarted the wait for a reply; see restartsWait
}

type connState int

const (
	connOpen connState = iota
	connClosing
	connLost
)

// maxDatagram is the largest UDP payload.
const maxDatagram = 65507

func newConn(c *Client, a address, raw, nc net.Conn) *conn {
	conn := &conn{
		client: c, address: a, raw: raw, nc: nc, limit: c.config.MessageSizeMax, wake: make(chan struct{}, 1),
		attached: make(map[source]struct{}), pending: make(map[int32]requester), unacked: unacked{socket: tcpinfo.Of(raw)},
	}
	conn.line.start(c.windowLimit())
	if a.datagram() {
		conn.limit = min(conn.limit, maxDatagram)
	}
	conn.direct = socket.Wrap(nc)
	if conn.direct != nil {
		conn.nc = conn.direct
	}
	now := monotime.Now()
	conn.lastRead.Store(now)
	conn.lastWrite.Store(now)
	conn.lastUse.Store(now)
	conn.lastTwoway.Store(now)
	conn.lastProbe.Store(now)
	conn.lastGreeting.Store(now)
	conn.excused.Store(now)
	return conn
}

// attach adds a source. It reports false if the connection is no longer open.
func (c *conn) attach(s source) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.state != connOpen {
		return false
	}
	s.queueState().queued = false
	c.attached[s] = struct{}{}
	if _, ok := s.(*subscriber); ok {
		c.servesSubscribers.Store(true)
	}
	return true
}

// detach removes a source, which will then not be notified when the connection closes.
func (c *conn) detach(s source) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.attached, s)
	if p := s.queueState(); p.queued {
		p.queued = false
		c.ready[slices.Index(c.ready, s)] = nil
	}
}

// enqueue schedules a call of s.fill: when b is flushed, or as soon as possible if b is nil. It reports false if the
// connection is closing and s should use another one. On a lost connection it does nothing, because s.lost is about to
// be called.
func (c *conn) enqueue(s source, b *delivery.Burst) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.state != connOpen {
		return c.state == connLost
	}
	p := s.queueState()
	if _, ours := c.attached[s]; !ours || p.queued {
		return true
	}
	p.queued = true
	if c.head > 64 && 2*c.head > len(c.ready) { // compact the queue, which may never run empty
		n := copy(c.ready, c.ready[c.head:])
		clear(c.ready[n:])
		c.ready, c.head = c.ready[:n], 0
	}
	c.ready = append(c.ready, s)
	if !b.Later(c) {
		c.signal()
	}
	return true
}

func (c *conn) signal() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// next dequeues the next ready source, or returns nil.
func (c *conn) next() source {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.state != connOpen {
		return nil
	}
	if s := c.line.next(); s != nil {
		return s
	}
	for c.head < len(c.ready) {
		s := c.ready[c.head]
		c.ready[c.head] = nil
		c.head++
		if s != nil { // nil marks a detached source
			s.queueState().queued = false
			return s
		}
	}
	c.ready, c.head = c.ready[:0], 0
	return nil
}

// addPending allocates a request id and records that s receives the reply. The caller holds writeMu.
func (c *conn) addPending(s requester) int32 {
	c.pendingMu.Lock()
	defer c.pendingMu.Unlock()
	id := c.newRequestID()
	if len(c.pending) == 0 {
		c.pendingSince = monotime.Now()
	}
	c.pending[id] = s
	return id
}

// newRequestID allocates a request id. The caller holds writeMu.
func (c *conn) newRequestID() int32 {
	c.nextID++
	if c.nextID <= 0 {
		c.nextID = 1
	}
	return c.nextID
}

// takePending removes and returns the requester that waits for reply id, or nil.
func (c *conn) takePending(id int32) requester {
	c.pendingMu.Lock()
	defer c.pendingMu.Unlock()
	s := c.pending[id]
	delete(c.pending, id)
	return s
}

// drained reports whether there is nothing to send and no reply is outstanding.
func (c *conn) drained() bool {
	if !c.writeMu.TryLock() {
		return false
	}
	hasPartial := c.partial != nil
	c.writeMu.Unlock()
	if hasPartial {
		return false
	}
	c.mu.Lock()
	idle := c.head == len(c.ready) || c.state == connLost
	c.mu.Unlock()
	return idle && !c.hasPending()
}

// hasPending reports whether a request of any source has no reply yet.
func (c *conn) hasPending() bool {
	c.pendingMu.Lock()
	defer c.pendingMu.Unlock()
	return len(c.pending) > 0
}

// fail closes the connection and records the first cause. Data that is still in the kernel is discarded, because it
// must not arrive after data that is sent on the next connection.
func (c *conn) fail(cause error) {
	c.mu.Lock()
	if c.state != connLost {
		if c.state == connOpen {
			c.cause = cause
		}
		c.state = connLost
	}
	c.mu.Unlock()
	if tcp, ok := c.raw.(*net.TCPConn); ok && !errors.Is(cause, errPeerClosed) {
		tcp.SetLinger(0)
	}
	c.closeSocket()
	c.client.forget(c)
	c.signal()
}

// prepareForLinks sets up the socket for links to another floe cluster. The caller holds writeMu.
func (c *conn) prepareForLinks() {
	if c.carriesLinks {
		return
	}
	c.carriesLinks = true
	limitUnsent(c.raw, lineUnsent)
	// The kernel must drop unacknowledged data if the process dies. After a cut, it would otherwise deliver those events
	// behind the events of the next process.
	if tcp, ok := c.raw.(*net.TCPConn); ok {
		tcp.SetLinger(0)
	}
}

// closeSocket closes the raw socket. Closing the TLS connection instead could block.
func (c *conn) closeSocket() {
	c.unacked.refresh()
	c.raw.Close()
}

// closeGracefully starts a graceful close. No request may be outstanding.
func (c *conn) closeGracefully() {
	c.client.forget(c)
	c.mu.Lock()
	if c.state == connOpen {
		c.state, c.cause = connClosing, errIdle
	}
	c.mu.Unlock()
	c.signal()
}

func (c *conn) currentState() connState {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state
}

// check enforces the timeouts, closes an idle connection and schedules heartbeats.
func (c *conn) check(now time.Time) {
	config := &c.client.config
	c.pendingMu.Lock()
	outstanding, due := len(c.pending) > 0, c.pendingSince
	c.pendingMu.Unlock()
	since := func(at *atomic.Int64) time.Duration { return time.Duration(monotime.Of(now) - at.Load()) }
	writing := c.writing.Load()
	owed := time.Duration(monotime.Of(now) - due)
	if outstanding && c.canRetryAll() {
		owed = min(owed, c.sinceSending(now))
	}
	if outstanding && !writing && c.replyTimedOut(min(owed, since(&c.lastTwoway))) {
		c.fail(errTimeout)
		return
	}
	if silence := min(since(&c.lastRead), time.Duration(monotime.Of(now)-due)); outstanding && silence > inquireAfter {
		if c.line.overdue(min(silence, owed)) && c.canRetryAll() {
			c.fail(errTimeout)
			return
		}
		c.startInquiry()
	}
	c.probeIfLate()
	c.expireCalls(now)
	c.timeEvents(now)
	if c.hostUnresponsive(now) {
		c.fail(errHostUnresponsive)
		return
	}
	c.unacked.refresh()
	idle := since(&c.lastUse)
	if c.unacked.used() || c.hasRepeated.Load() { // Ice sends heartbeats while it processes events that no sender waits for
		idle = min(idle, since(&c.lastRead))
	}
	if idle > config.IdleTimeout && c.drained() && c.unacked.empty() && !c.carriesLinkWithValues() {
		c.closeGracefully()
		return
	}
	if since(&c.lastWrite) > config.Heartbeat && !c.address.datagram() {
		c.heartbeat()
	}
}

// carriesLinkWithValues reports whether a link needs the idle connection, to notice that its target has lost its values.
func (c *conn) carriesLinkWithValues() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for s := range c.attached {
		if l, isLink := s.(*link); isLink && l.receiver.CarriesValues() {
			return true
		}
	}
	return false
}

// replyTimedOut reports whether to give up on a process that has owed a reply for the given time.
func (c *conn) replyTimedOut(owed time.Duration) bool {
	timeout := c.timeout(c.client.config.Timeouts.Silence) + c.linkTransit()
	return owed > timeout && !c.keepsWaiting(timeout)
}

// linkTransit returns the time that a large request to another floe cluster gets in addition to the send timeout.
func (c *conn) linkTransit() time.Duration {
	if !c.canRetryAll() {
		return 0
	}
	return c.line.transit()
}

// heartbeat schedules a ValidateConnection message, because Ice 3.8 drops connections that are silent for a minute.
func (c *conn) heartbeat() {
	c.mu.Lock()
	c.heartbeatDue = c.state == connOpen
	c.mu.Unlock()
	c.signal()
}

// schedulePing schedules an ice_ping. Nothing waits for its reply, but takeAnswered records it.
func (c *conn) schedulePing(object *proto.Proxy) {
	c.mu.Lock()
	c.pingDue = object
	c.mu.Unlock()
	c.signal()
}

// takeControl returns the scheduled heartbeat and ping, encoded. The caller holds writeMu.
func (c *conn) takeControl() (messages []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.heartbeatDue {
		messages = proto.AppendValidate(messages)
	}
	if c.pingDue != nil && c.state == connOpen {
		target := proto.AppendTarget(nil, c.pingDue.Identity, c.pingDue.Facet)
		params := proto.AppendEmptyEncapsulation(nil, proto.Encoding11)
		tail := proto.AppendTail(nil, "ice_ping", proto.ModeNonmutating, nil, params)
		messages = proto.AppendRequestPrefix(messages, c.newRequestID(), target, len(tail))
		messages = append(messages, tail...)
	}
	c.heartbeatDue = false
	c.pingDue = nil
	return messages
}

// notifyLost tells all attached sources that the connection has closed.
func (c *conn) notifyLost() {
	c.mu.Lock()
	c.state = connLost
	cause := c.cause
	if cause == nil || c.client.ctx.Err() != nil {
		cause = ErrClosed
	}
	left := make([]source, 0, len(c.attached))
	for s := range c.attached {
		s.queueState().queued = false
		left = append(left, s)
	}
	clear(c.attached)
	c.ready, c.head = nil, 0
	c.mu.Unlock()
	c.client.remove(c)
	c.unacked.abandon(cause)
	for _, s := range left {
		s.lost(c, cause)
	}
}

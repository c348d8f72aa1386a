package relay

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"floe/cluster/wake"
	"floe/transport/rmr/proto"
)

// slowConnect is how long a connection attempt may take before groups skip the endpoint.
const slowConnect = 250 * time.Millisecond

// endpoint is the outbound connection and queue for one host:port text in the route table or MEID map. The first
// message opens the connection, which then stays open.
//
// Without a connection, messages wait for the next connection attempt, and are dropped if it fails.
type endpoint struct {
	outbox
	id   uint64
	name string
	dead atomic.Bool // groups skip it
	ours atomic.Bool // it is a listener of this cluster, so nothing is sent there

	// Guarded by outbox.mu.
	connecting bool
	backoff    wake.Backoff
	retryDelay time.Duration // the longest wait for the next connection attempt; 0 unless the last one failed
	lastErr    error
	unacked    int           // the socket's unacknowledged bytes at the last noteReading
	stop       chan struct{} // closed by retire

	// Also guarded by outbox.mu, and valid while retryDelay is not 0.
	restartDeadline time.Time // readingTime after the first of the consecutive failures
	mayBeRestarting bool      // no attempt has failed since restartDeadline
	closedAtOnce    bool      // the last attempt was accepted and then closed, as by a proxy without a backend
}

func newEndpoint(r *Relay, id uint64, name string) *endpoint {
	e := &endpoint{outbox: newOutbox(r, r.cfg.Queue, r.cfg.QueueBytes), id: id, name: name, stop: make(chan struct{})}
	e.backoff = wake.Backoff{Min: r.cfg.Backoff, Max: r.cfg.MaxBackoff}
	e.to, e.disconnected, e.unlinked = name, e.broken, e.connect
	return e
}

// connect starts to connect, unless the endpoint is already connected or connecting.
func (e *endpoint) connect() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.connectLocked()
}

func (e *endpoint) connectLocked() {
	if e.connecting || e.closed || e.link != nil {
		return
	}
	e.connecting = e.relay.spawn(e.dialLoop)
}

// dialLoop retries until it connects, or the endpoint is closed or idle.
func (e *endpoint) dialLoop() {
	for e.awaitRetry() {
		slow := time.AfterFunc(slowConnect, e.markSlow)
		nc, err := e.dial()
		slow.Stop()
		if err == nil {
			e.attach(newLink(e.relay, nc))
			return
		}
		e.dead.Store(true)
		if d := e.findDetour(err); d != nil {
			e.attach(newLink(e.relay, d))
			e.relay.spawn(d.closeWhenObsolete)
			return
		}
		if !e.dialFailed(err) {
			return
		}
	}
}

// markSlow makes groups skip the endpoint during a slow connection attempt.
func (e *endpoint) markSlow() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.connecting && e.link == nil { // the attempt may have just finished
		e.dead.Store(true)
	}
}

// awaitRetry waits until the next connection attempt is due. It returns false if the endpoint or the relay closes.
func (e *endpoint) awaitRetry() bool {
	step := e.relay.cfg.Backoff
	for waited := time.Duration(0); !e.isRetryDue(waited) && !e.isStopped(); waited += step {
		wake.After(e.relay.ctx, step, e.stop)
	}
	return !e.isStopped()
}

// isRetryDue reports whether the endpoint has waited long enough since its last failure. The delay does not grow while
// messages wait, in the queue or possibly in a link's backlog, because they would arrive that much older. The backlog does not
// hasten attempts that a proxy accepts, since each loses messages.
func (e *endpoint) isRetryDue(waited time.Duration) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.counts.Queued > 0 || e.mayBeRestarting && (!e.closedAtOnce || !time.Now().Before(e.restartDeadline)) {
		return waited >= min(e.retryDelay, e.relay.cfg.Backoff)
	}
	return waited >= e.retryDelay
}

// isStopped reports whether the endpoint is retired or the relay has closed.
func (e *endpoint) isStopped() bool {
	select {
	case <-e.stop:
		return true
	default:
		return e.relay.ctx.Err() != nil
	}
}

func (r *Relay) dialEndpoint(ctx context.Context, network, address string) (net.Conn, error) {
	return r.dial(&net.Dialer{KeepAlive: -1}, ctx, network, address)
}

func (e *endpoint) dial() (net.Conn, error) {
	ctx, cancel := context.WithTimeout(e.relay.ctx, e.relay.cfg.ConnectTimeout)
	defer cancel()
	nc, err := e.relay.dialEndpoint(ctx, "tcp", e.name)
	if err != nil {
		return nil, err
	}
	e.relay.mu.RLock()
	err = e.relay.checkLoop(nc)
	e.relay.mu.RUnlock()
	if err != nil {
		_ = nc.Close()
		return nil, err
	}
	return nc, nil
}

// attach starts to use a new connection.
func (e *endpoint) attach(l *link) {
	e.mu.Lock()
	e.connecting = false
	ok := !e.closed && e.relay.spawn(func() { e.read(l) })
	if ok {
		e.link = l
		e.overflow = QueueFull
		e.dead.Store(false)
		e.ours.Store(false)
	}
	e.mu.Unlock()
	if !ok {
		l.close()
		return
	}
	e.flush()
}

// dialFailed drops the queued messages after a failed connection attempt, and reports whether to try again.
func (e *endpoint) dialFailed(err error) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	first := e.retryDelay == 0
	e.scheduleRetry(false)
	ours := errors.As(err, new(*loopError))
	wasOurs := e.ours.Swap(ours)
	switch {
	case ours && !wasOurs:
		e.relay.cfg.Log.Warn("RMR endpoint leads back to floe, nothing is sent there", "endpoint", e.name, "error", err)
	case first:
		e.relay.cfg.Log.Info("RMR endpoint can't be reached", "endpoint", e.name, "error", err)
	}
	e.lastErr = err
	e.overflow = DeadEndpoint
	e.dead.Store(true)
	if m := e.oldest(); m != nil {
		e.relay.logUnreachable(e.name, m)
		e.lost = time.Now()
	}
	e.drop(DeadEndpoint)
	if e.closed || e.idle() {
		e.reset()
		return false
	}
	return true
}

// scheduleRetry records a failed connection attempt, and sets the delay before the next one.
func (e *endpoint) scheduleRetry(closedAtOnce bool) {
	now := time.Now()
	if e.retryDelay == 0 {
		e.restartDeadline = now.Add(readingTime)
	}
	e.mayBeRestarting, e.closedAtOnce = now.Before(e.restartDeadline), closedAtOnce
	e.retryDelay = e.backoff.Next()
}

// idle reports whether no message has been offered within IdleTimeout.
func (e *endpoint) idle() bool {
	return e.relay.clock.Load()-e.used > int64(e.relay.cfg.IdleTimeout)
}

// reset clears the endpoint's failure state.
func (e *endpoint) reset() {
	e.connecting = false
	e.resetBackoff()
	e.dead.Store(false)
	e.ours.Store(false)
}

func (e *endpoint) resetBackoff() {
	e.backoff.Reset()
	e.retryDelay = 0
}

// broken closes a failed connection, and reconnects if the endpoint is in use. A short-lived connection counts as a
// failed attempt, because a proxy may accept connections although its backend is down.
func (e *endpoint) broken(l *link, err error) {
	l.close()
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.link != l {
		return
	}
	e.link = nil
	e.lastErr = err
	if time.Since(l.opened) >= e.relay.cfg.Backoff {
		e.resetBackoff()
	} else {
		e.scheduleRetry(true)
		e.dead.Store(true)
		e.wakeLinks() // they may have taken the connection for a reader
	}
	if e.counts.Queued > 0 || !e.idle() {
		e.connectLocked()
	} else {
		e.reset()
	}
}

// read passes on the replies that arrive on l, until it fails.
func (e *endpoint) read(l *link) {
	err := l.each(func(frame []byte, m *proto.Message) { e.forwardReply(l, frame, m) })
	if errors.Is(err, proto.ErrFrame) {
		e.relay.badAnswers.Add(1)
		e.relay.log.Warn("connection to an endpoint closed for bad input", "endpoint", e.name, "error", err)
	}
	e.broken(l, err)
}

// forwardReply passes a reply back to the sender of its request. A message that matches no request is dropped: the RMR
// library sends only replies on a connection that it accepted, and routing them would deliver one sender's replies to
// another.
func (e *endpoint) forwardReply(l *link, frame []byte, m *proto.Message) {
	c := e.relay.requester(e.id, m)
	record := e.traceReply(m)
	if c == nil {
		e.relay.dropped[NoSender].Add(1)
		record.end(NoSender, false)
		return
	}
	record.group(nil)
	v := c.put(frame, record.to(c.to))
	switch v {
	case putMustFlush:
		l.flushes.add(&c.outbox)
	case putClosed:
		e.relay.dropped[NoSender].Add(1)
	}
	record.end(NoSender, v != putClosed)
}

// traceReply starts the trace record of a reply, or returns nil if no trace wants it.
func (e *endpoint) traceReply(m *proto.Message) *Traced {
	if e.relay.watches.All() == nil {
		return nil
	}
	record := e.relay.newRecord(m, AsAnswer, e.relay.current.Load().apps.origin(string(m.Src), string(m.SrcIP)))
	if record != nil {
		record.Peer = e.name
	}
	return record
}

// retire closes the endpoint permanently, and returns its final counts.
func (e *endpoint) retire(reason Reason) Counts {
	close(e.stop)
	return e.close(reason)
}

func (e *endpoint) connected() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.link != nil
}

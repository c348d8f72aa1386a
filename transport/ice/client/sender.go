package client

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"floe/transport/delivery"
)

// sender is embedded in subscriber and link, and manages their connection. mu also guards the embedding type.
type sender struct {
	client   *Client
	receiver *delivery.Receiver
	self     source
	// resolve looks up the destination when a connection is needed. It may block.
	resolve func(ctx context.Context) (route, error)
	wait    waitPolicy
	// awaitsAcks is set if an event counts as delivered only once TCP has acknowledged it.
	awaitsAcks bool

	mu         sync.Mutex
	queue      queueState
	conn       *conn
	target     []byte // identity and facet, encoded
	orphan     orphan
	connecting bool
	closed     bool
	losses     int // number of connections lost since the last successful send

	outstanding []unanswered // of a subscriber
}

// route is a destination: an encoded identity and facet, and the addresses to try.
type route struct {
	target    []byte
	addresses []address
	// onlyLoopback is the result of publishesOnlyLoopback, for a link to another Ice server.
	onlyLoopback bool
}

func (s *sender) queueState() *queueState { return &s.queue }

// schedule arranges a call of fill, and first connects if necessary. The caller holds mu.
func (s *sender) schedule(b *delivery.Burst) {
	if s.closed || s.connecting {
		return
	}
	if s.conn != nil {
		queued := s.conn.enqueue(s.self, b)
		if queued || s.awaitsClose() {
			return
		}
		s.detach()
	}
	s.connecting = s.client.start(s.connect)
}

// awaitsClose reports whether the sender must stay on a closing connection until lost is called, because events on a new
// connection could overtake its earlier events. The caller holds mu.
func (s *sender) awaitsClose() bool {
	mayHaveUnread := s.awaitsAcks && s.conn.unacked.used()
	return mayHaveUnread || len(s.outstanding) > 0
}

// detach releases the connection. The caller holds mu.
func (s *sender) detach() {
	if s.conn != nil {
		s.conn.detach(s.self)
		s.conn = nil
	}
}

// connect obtains a connection and attaches to it. It runs in its own goroutine.
func (s *sender) connect() {
	s.awaitOrphan()
	conn, target, err := s.find()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.connecting = false
	if s.closed {
		return
	}
	if err == nil {
		if attached := conn.attach(s.self); !attached {
			err = fmt.Errorf("connection to %s closed immediately", conn.address.hostPort())
		}
	}
	if err != nil {
		s.failConnection(classOf(err), err)
		return
	}
	s.conn, s.target, s.orphan = conn, target, orphan{}
	if s.awaitsAcks {
		s.receiver.AwaitAcks(conn.unacked.refresh)
	}
	s.receiver.Address(conn.address.hostPort())
	if l, isLink := s.self.(*link); isLink {
		l.goFirst()
		s.receiver.RestartValues() // it may have left its last connection before that broke
	}
	conn.enqueue(s.self, nil)
}

// failConnection reports that a connection could not be made, or has broken. The caller holds mu.
func (s *sender) failConnection(class delivery.Class, err error) {
	if l, isLink := s.self.(*link); isLink {
		l.connectFailed = true
		err = l.blameLoopback(err)
	}
	s.receiver.Fail(delivery.Failure{Class: class, Err: err})
}

func (s *sender) find() (*conn, []byte, error) {
	ctx, cancel := context.WithTimeout(s.client.ctx, s.client.config.SendTimeout)
	defer cancel()
	r, err := s.resolve(ctx)
	if err != nil {
		return nil, nil, err
	}
	deadline, _ := ctx.Deadline()
	conn, err := s.reach(r.addresses, s.connectTimeout(len(r.addresses), time.Until(deadline)))
	return conn, r.target, err
}

// reach connects to one of the addresses. A subscriber keeps trying while its process is alive on a closing connection.
func (s *sender) reach(addresses []address, timeout time.Duration) (*conn, error) {
	for {
		ctx, cancel := context.WithTimeout(s.client.ctx, timeout)
		conn, err := s.client.reach(ctx, addresses, s.wait)
		cancel()
		if s.wait == failFast || !isTimeout(err) || !s.client.aliveWithin(addresses, timeout) {
			return conn, err
		}
	}
}

// rejectedError marks an error that the peer returned, as opposed to a network failure.
type rejectedError struct{ error }

func (u rejectedError) Unwrap() error { return u.error }

// classOf maps a send error to its failure class.
func classOf(err error) delivery.Class {
	if errors.Is(err, ErrNotRegistered) || errors.Is(err, ErrGone) {
		return delivery.Hard
	}
	if errors.As(err, new(unsupportedError)) {
		return delivery.Unsupported
	}
	if errors.As(err, new(rejectedError)) {
		return delivery.Unwilling
	}
	return delivery.Unreachable
}

// reconnect handles the loss of a connection that had no event with an unknown outcome. The first loss reconnects
// immediately, and further ones are reported as failures. The caller holds mu.
func (s *sender) reconnect(cause error) {
	if errors.Is(cause, errIdle) {
		s.schedule(nil)
		return
	}
	s.losses++
	if s.losses > 1 {
		s.failConnection(delivery.Unreachable, cause)
		return
	}
	s.schedule(nil)
}

// closeLocked stops the sender. The caller holds mu.
func (s *sender) closeLocked() {
	s.closed = true
	s.detach()
}

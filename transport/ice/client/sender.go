package client

import (
	"context"
	"errors"
	"fmt"
	"sync"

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
}

// route is a destination: an encoded identity and facet, and the addresses to try.
type route struct {
	target    []byte
	addresses []address
}

func (l *sender) queueState() *queueState { return &l.queue }

// schedule arranges a call of fill, and first connects if necessary. The caller holds mu.
func (l *sender) schedule(b *delivery.Burst) {
	if l.closed || l.connecting {
		return
	}
	if l.conn != nil {
		if l.conn.enqueue(l.self, b) {
			return
		}
		l.detach()
	}
	l.connecting = l.client.start(l.connect)
}

// detach releases the connection. The caller holds mu.
func (l *sender) detach() {
	if l.conn != nil {
		l.conn.detach(l.self)
		l.conn = nil
	}
}

// connect obtains a connection and attaches to it. It runs in its own goroutine.
func (l *sender) connect() {
	l.awaitOrphan()
	conn, target, err := l.find()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.connecting = false
	if l.closed {
		return
	}
	if err == nil {
		if attached := conn.attach(l.self); !attached {
			err = fmt.Errorf("connection to %s ended at once", conn.address.hostPort())
		}
	}
	if err != nil {
		l.receiver.Fail(delivery.Failure{Class: classOf(err), Err: err})
		return
	}
	l.conn, l.target, l.orphan = conn, target, orphan{}
	if l.awaitsAcks {
		l.receiver.AwaitAcks(conn.unacked.refresh)
	}
	l.receiver.Address(conn.address.hostPort())
	conn.enqueue(l.self, nil)
}

func (l *sender) find() (*conn, []byte, error) {
	ctx, cancel := context.WithTimeout(l.client.ctx, l.client.config.SendTimeout)
	defer cancel()
	r, err := l.resolve(ctx)
	if err != nil {
		return nil, nil, err
	}
	conn, err := l.client.reach(ctx, r.addresses, l.wait)
	return conn, r.target, err
}

// rejectedError marks an error that the peer returned, as opposed to a network failure.
type rejectedError struct{ error }

func (u rejectedError) Unwrap() error { return u.error }

// classOf maps a send error to its failure class.
func classOf(err error) delivery.Class {
	if errors.Is(err, ErrNotRegistered) || errors.Is(err, ErrGone) {
		return delivery.Hard
	}
	if errors.As(err, new(rejectedError)) {
		return delivery.Unwilling
	}
	return delivery.Unreachable
}

// reconnect handles the loss of a connection that had no event with an unknown outcome. The first loss reconnects
// immediately, and further ones are reported as failures. The caller holds mu.
func (l *sender) reconnect(cause error) {
	if errors.Is(cause, errIdle) {
		l.schedule(nil)
		return
	}
	l.losses++
	if l.losses > 1 {
		l.receiver.Fail(delivery.Failure{Class: delivery.Unreachable, Err: cause})
		return
	}
	l.schedule(nil)
}

// closeLocked stops the sender. The caller holds mu.
func (l *sender) closeLocked() {
	l.closed = true
	l.detach()
}

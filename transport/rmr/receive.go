package rmr

import (
	"context"
	"net"

	"floe/transport/rmr/proto"
)

// Received is an incoming message. The receiver owns its memory.
type Received struct {
	proto.Message
	conn *conn
}

// Peer returns the remote address of the connection on which the message arrived.
func (r *Received) Peer() net.Addr { return r.conn.nc.RemoteAddr() }

// Receive returns the next message in order of arrival, except for responses to calls. It blocks until a message
// arrives or ctx is done, and returns [ErrClosed] if the App is closed.
func (a *App) Receive(ctx context.Context) (*Received, error) {
	select {
	case r := <-a.queue:
		a.queued.Add(-r.Size())
		return r, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-a.closed:
		return nil, ErrClosed
	}
}

// dispatch passes a copy of m to a waiting call or to the queue, without blocking. m aliases the read buffer.
func (a *App) dispatch(c *conn, m *proto.Message) {
	if !m.IsCall() && m.CallID() == callID {
		a.deliverResponse(c, m)
		return
	}
	if !a.enqueue(c, m) {
		a.dropped.Add(1)
		return
	}
	a.received.Add(1)
}

// enqueue returns false if the queue is at its message or byte limit.
func (a *App) enqueue(c *conn, m *proto.Message) bool {
	if len(a.queue) == cap(a.queue) {
		return false // avoid the copy
	}
	if a.queued.Add(m.Size()) <= a.cfg.QueueBytes {
		select {
		case a.queue <- &Received{m.Clone(), c}:
			return true
		default:
		}
	}
	a.queued.Add(-m.Size())
	return false
}

// deliverResponse passes m to the call that waits for it. Like the library, it drops late responses.
func (a *App) deliverResponse(c *conn, m *proto.Message) {
	a.mu.Lock()
	answer := a.calls[m.XID]
	delete(a.calls, m.XID)
	a.mu.Unlock()
	if answer == nil {
		a.late.Add(1)
		return
	}
	answer <- &Received{m.Clone(), c}
}

package rmrapp

import (
	"context"
	"sync"

	"floe/cluster/wake"
	"floe/transport/rmr/proto"
)

// Received is an incoming message.
type Received struct {
	proto.Message
	conn *conn
}

// Peer returns the remote address of the connection on which the message arrived.
func (r *Received) Peer() string { return r.conn.peer() }

// onData handles a message to the data port.
func (r *incarnation) onData(_ context.Context, c *conn, m *proto.Message) {
	a := r.app
	if m.Type == proto.TypeTable {
		c.fault(DataPort, "%d bytes of payload", len(m.Payload))
	}
	a.count(func(s *Stats) { s.Received++ }) // count it first, so that its receiver sees the new count
	switch {
	case !m.IsCall() && m.CallID() != 0:
		a.deliverResponse(c, m)
	case a.cfg.Handle != nil:
		a.cfg.Handle(a, &Received{*m, c})
	case !a.queue.push(c, m):
		a.count(func(s *Stats) { s.Dropped++ })
	}
}

func (a *App) deliverResponse(c *conn, m *proto.Message) {
	waiting, ok := a.calls.match(m)
	if !ok {
		a.count(func(s *Stats) { s.Late++ })
		return
	}
	waiting.answer <- &Received{m.Clone(), c}
}

// Receive returns the next message in order of arrival, except for responses to calls. It blocks until there is one or
// ctx is done. A restart empties the queue.
func (a *App) Receive(ctx context.Context) (*Received, error) { return a.queue.pop(ctx) }

// queue holds the messages that wait for Receive. When it is full, new ones are dropped.
type queue struct {
	limit    int
	mu       sync.Mutex
	items    []*Received
	nonEmpty wake.Signal // signals that items may be non-empty
}

func newQueue(limit int) *queue { return &queue{limit: limit, nonEmpty: wake.NewSignal()} }

func (q *queue) push(c *conn, m *proto.Message) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.items) >= q.limit {
		return false
	}
	q.items = append(q.items, &Received{m.Clone(), c})
	q.nonEmpty.Notify()
	return true
}

func (q *queue) pop(ctx context.Context) (*Received, error) {
	for {
		if r := q.first(); r != nil {
			return r, nil
		}
		if !wake.On(ctx, q.nonEmpty) {
			return nil, ctx.Err()
		}
	}
}

func (q *queue) first() *Received {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.items) == 0 {
		return nil
	}
	r := q.items[0]
	q.items[0] = nil
	q.items = q.items[1:]
	if len(q.items) > 0 {
		q.nonEmpty.Notify() // wake the next receiver
	}
	return r
}

func (q *queue) clear() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.items = nil
}

package server

import (
	"net/netip"
	"sync"
	"time"

	"floe/transport/ice/proto"
)

// divertFor is how long new connections from a client's address are refused after the client was made to fail over. Ice
// retries immediately and may pick this server again. Closing that connection before validation sends the client to its
// next endpoint.
const divertFor = time.Second

// Replicated is implemented by Objects that other servers serve too.
type Replicated interface {
	// Outdated returns the reason why a missing object may exist on another server, or nil. If there is a reason, the
	// client is made to fail over.
	Outdated(id proto.Identity) error
}

// FailOver, unless reason is nil, makes the client retry the request at another endpoint: the reply is dropped and the
// connection closes gracefully. The request must have had no effect. FailOver reports whether the client will retry,
// which it never does for a oneway request.
//
// An inline request must still append its reply. A client gets that if it has come back, and so has no other endpoint.
func (r *Request) FailOver(reason error) bool {
	if reason == nil || r.Oneway() {
		return false
	}
	r.failOver = reason
	return true
}

// outdated returns the reason why the current request's missing object may exist elsewhere, or nil.
func (c *conn) outdated() error {
	if objects, ok := c.config.Objects.(Replicated); ok && !c.request.Oneway() {
		return objects.Outdated(c.request.Identity)
	}
	return nil
}

// failOver closes the connection so that the client uses another endpoint.
func (c *conn) failOver(reason error) {
	c.listener.gate.Warn("client sent to another node", "peer", c.peer, "reason", reason)
	c.listener.server.diverted.add(c)
	c.close()
}

// diverted tracks the connections whose clients were made to fail over.
type diverted struct {
	mu    sync.Mutex
	ended map[*conn]time.Time // when each connection closed, or zero while it is open
}

func (d *diverted) add(c *conn) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.ended == nil {
		d.ended = map[*conn]time.Time{}
	}
	d.ended[c] = time.Time{}
}

// end records that c has closed. It ignores a connection that was not diverted.
func (d *diverted) end(c *conn) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, ok := d.ended[c]; ok {
		d.ended[c] = time.Now()
	}
}

// refuses reports whether a client at addr was recently made to fail over.
func (d *diverted) refuses(addr netip.Addr) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	for c, ended := range d.ended {
		if !ended.IsZero() && time.Since(ended) >= divertFor {
			delete(d.ended, c)
		} else if c.addr == addr {
			return true
		}
	}
	return false
}

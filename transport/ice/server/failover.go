package server

import (
	"net/netip"
	"sync"
	"time"

	"floe/transport/ice/proto"
)

// divertFor is how long new connections from a client's address are refused
// after it was told to fail over. Ice retries at once, and may pick this server
// again; a connection that ends before validation sends it to its next endpoint.
const divertFor = time.Second

// Replicated is implemented by Objects that other servers serve too.
type Replicated interface {
	// Outdated says why an object that is missing here may exist on another
	// server, or nil. The client then fails over.
	Outdated(id proto.Identity) error
}

// FailOver makes the client repeat the request at another endpoint, if reason is
// not nil: the reply is dropped and the connection closes gracefully. The request
// must have had no effect and must not run inline. FailOver reports whether the
// client will repeat it, which no client does for a oneway request.
func (r *Request) FailOver(reason error) bool {
	if reason == nil || r.Oneway() {
		return false
	}
	r.failOver = reason
	return true
}

// outdated says why the missing object of the current request may exist elsewhere.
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

// diverted holds the connections that were told to fail over.
type diverted struct {
	mu    sync.Mutex
	ended map[*conn]time.Time // zero while it is open
}

func (d *diverted) add(c *conn) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.ended == nil {
		d.ended = map[*conn]time.Time{}
	}
	d.ended[c] = time.Time{}
}

// end notes that a connection, diverted or not, has ended.
func (d *diverted) end(c *conn) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, ok := d.ended[c]; ok {
		d.ended[c] = time.Now()
	}
}

// refuses tells whether a client at addr may be looking for another endpoint.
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

package relay

import (
	"context"
	"time"

	"floe/cluster/wake"
)

// drainPoll is how often Shutdown checks whether the queues are empty.
const drainPoll = 5 * time.Millisecond

// Shutdown stops accepting connections, forwards the messages that this host has already received, waits until the
// endpoints' hosts have received them, and closes all connections. If ctx is done first, the queued messages are counted
// as dropped and it returns ctx's error.
func (r *Relay) Shutdown(ctx context.Context) error {
	r.stopListening()
	err := r.drained(ctx)
	r.close()
	r.cancel()
	r.life.Lock()
	r.dead = true
	r.life.Unlock()
	r.wg.Wait()
	return err
}

// stopListening closes the listeners, and makes the readers of inbound connections stop once they have read the
// buffered data.
func (r *Relay) stopListening() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stopping.Store(true)
	for _, ln := range r.listeners {
		_ = ln.socket.Close()
	}
	for _, c := range r.inbound {
		if tcp, ok := c.in.nc.(interface{ CloseRead() error }); ok {
			_ = tcp.CloseRead()
		}
	}
}

func (r *Relay) drained(ctx context.Context) error {
	for !r.empty() {
		if !wake.After(ctx, drainPoll) {
			return ctx.Err()
		}
	}
	return nil
}

// empty reports whether all inbound connections are closed and the outboxes of all endpoints are empty.
func (r *Relay) empty() bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	for _, e := range r.endpoints {
		e.mu.Lock()
		empty := e.empty()
		e.mu.Unlock()
		if !empty {
			return false
		}
	}
	return len(r.inbound) == 0
}

// close closes all connections.
func (r *Relay) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
	for name, e := range r.endpoints {
		r.past.add(e.retire(Stopped))
		delete(r.endpoints, name)
	}
	for _, c := range r.inbound {
		c.in.close() // its reading goroutine cleans up
	}
}

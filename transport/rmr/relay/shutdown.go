package relay

import (
	"context"
	"time"

	"floe/cluster/wake"
)

// drainPoll is how often Drain and Shutdown check the queues.
const drainPoll = 5 * time.Millisecond

// Drain waits until no connection has a backlog, or ctx is done. It returns the number of those that still have one.
// The relay keeps running.
func (r *Relay) Drain(ctx context.Context) (left int) {
	for {
		if left = r.backlogs(); left == 0 || !wake.After(ctx, drainPoll) {
			return left
		}
	}
}

func (r *Relay) backlogs() (n int) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	for _, e := range r.endpoints {
		if e.backlogged() {
			n++
		}
	}
	for _, c := range r.inbound {
		if c.backlogged() {
			n++
		}
	}
	return n
}

// Shutdown stops accepting connections, forwards the messages that this host has already received, waits until the
// applications have them, and closes all connections. If ctx is done first, the queued messages are counted as dropped
// and it returns ctx's error.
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

func (r *Relay) stopListening() {
	r.sending.Lock()
	defer r.sending.Unlock()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stopping.Store(true)
	for _, ln := range r.listeners {
		_ = ln.socket.Close()
	}
}

func (r *Relay) drained(ctx context.Context) error {
	for r.stopReading(); !r.empty(); r.stopReading() {
		if !wake.After(ctx, drainPoll) {
			return ctx.Err()
		}
	}
	return nil
}

// stopReading makes the readers of inbound connections close them once they have read the buffered data. A connection
// with a backlog of replies is served until that has drained.
func (r *Relay) stopReading() {
	r.mu.RLock()
	defer r.mu.RUnlock()
	for _, c := range r.inbound {
		if tcp, ok := c.in.nc.(interface{ CloseRead() error }); ok && !c.backlogged() {
			_ = tcp.CloseRead()
		}
	}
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
	for id, c := range r.inbound {
		r.past.add(c.close(Stopped))
		delete(r.inbound, id)
	}
}

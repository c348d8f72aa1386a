package relay

import (
	"slices"
	"time"
)

// replyAge is how long a request is remembered for its replies.
const replyAge = time.Minute

// endpoint returns the named endpoint, and creates it if necessary. It returns nil once the relay is closed.
func (r *Relay) endpoint(name string) *endpoint {
	r.mu.RLock()
	e := r.endpoints[name]
	r.mu.RUnlock()
	if e != nil {
		return e
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.endpoints[name]; e != nil || r.closed {
		return e
	}
	r.ids++
	e = newEndpoint(r, r.ids, name)
	e.used = r.tick()
	r.used.Notify()
	r.endpoints[name] = e
	return e
}

// addInbound registers an accepted connection and starts to read it. It returns false if the relay is stopping.
func (r *Relay) addInbound(c *inbound) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed || r.stopping.Load() {
		return false
	}
	r.ids++
	c.id = r.ids
	r.tick()
	r.used.Notify()
	if !r.spawn(c.run) {
		return false
	}
	r.inbound[c.id] = c
	return true
}

// removeInbound closes and unregisters an accepted connection.
func (r *Relay) removeInbound(c *inbound) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.past.add(c.close(NoSender))
	delete(r.inbound, c.id)
}

// tickEvery returns the interval at which maintain runs.
func (r *Relay) tickEvery() time.Duration {
	return min(time.Second, r.cfg.FrameTimeout/4, r.cfg.Backoff/4)
}

func (r *Relay) tick() int64 {
	now := int64(time.Since(r.begun)) + 1 // 0 is reserved for "never"
	r.clock.Store(now)
	return now
}

// maintain advances the clock, closes stalled and dead connections, and removes unused endpoints.
func (r *Relay) maintain() {
	swept := int64(0)
	r.used.Repeat(r.ctx.Done(), r.tickEvery(), func(time.Time) bool {
		now := r.tick()
		r.closeOverdue(now)
		if now-swept >= int64(min(time.Second, r.cfg.IdleTimeout)) {
			swept = now
			r.sweep()
		}
		return r.inUse()
	})
}

// inUse reports whether there is an inbound connection or an endpoint.
func (r *Relay) inUse() bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return len(r.inbound)+len(r.endpoints) > 0
}

func (r *Relay) closeOverdue(now int64) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	for _, c := range r.inbound {
		c.in.closeIfOverdue(now)
	}
	for _, e := range r.endpoints {
		e.mu.Lock()
		if e.link != nil {
			e.link.closeIfOverdue(now)
		}
		e.mu.Unlock()
	}
}

// sweep closes connections to unresponsive hosts and to this cluster's own listeners. It also removes idle endpoints
// that no route names.
func (r *Relay) sweep() {
	var idle []*endpoint
	r.mu.RLock()
	for _, e := range r.endpoints {
		e.mu.Lock()
		if e.link != nil {
			e.link.closeIfUnresponsive()
			if r.checkLoop(e.link.nc) != nil { // a node now has that address
				e.link.close()
			}
		}
		e.noteReading()
		if e.counts.Queued == 0 && e.idle() {
			idle = append(idle, e)
		}
		e.mu.Unlock()
	}
	for _, c := range r.inbound {
		if c.loadCounts().Queued > 0 {
			c.in.closeIfUnresponsive()
		}
	}
	r.mu.RUnlock()
	if len(idle) == 0 {
		return
	}
	named := r.named()
	for _, e := range idle {
		if !named[e.name] {
			r.retire(e)
		}
	}
}

// named returns the endpoints that appear in the route table or the MEID map.
func (r *Relay) named() map[string]bool {
	s := r.current.Load()
	named := map[string]bool{}
	for _, name := range slices.Concat(s.table.Endpoints(), s.owners()) {
		named[name] = true
	}
	return named
}

// retire removes an endpoint if it is still idle.
func (r *Relay) retire(e *endpoint) {
	r.mu.Lock()
	defer r.mu.Unlock()
	e.mu.Lock()
	idle := e.idle() && e.empty()
	e.mu.Unlock()
	if idle && r.endpoints[e.name] == e {
		r.past.add(e.retire(DeadEndpoint))
		delete(r.endpoints, e.name)
	}
}

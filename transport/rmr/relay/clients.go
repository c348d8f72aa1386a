package relay

import (
	"cmp"

	"floe/transport/clients"
)

// Clients returns the accepted connections, and the endpoints that are connected or have queued messages.
func (r *Relay) Clients() (all []clients.Client) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	for _, c := range r.inbound {
		all = append(all, c)
	}
	for _, e := range r.endpoints {
		if s := e.stats(); s.Connected || s.Queued > 0 {
			all = append(all, e)
		}
	}
	return all
}

// Usage implements clients.Client.
func (o *outbox) Usage() clients.Usage {
	o.mu.Lock()
	defer o.mu.Unlock()
	return clients.Usage{
		Delivered: o.counts.Delivered, Dropped: o.counts.Lost(), Backlog: o.counts.Queued, BacklogBytes: o.bytes,
	}
}

// Subscriptions implements clients.Client. RMR has routes instead.
func (o *outbox) Subscriptions() []clients.Subscription { return nil }

// Disconnect implements clients.Client. The goroutine that reads the link cleans up.
func (o *outbox) Disconnect() {
	o.mu.Lock()
	l := o.link
	o.mu.Unlock()
	if l != nil {
		l.close()
	}
}

// ID implements clients.Client.
func (c *inbound) ID() clients.ID { return clients.ID{Kind: clients.RMR, Number: c.id} }

// Info implements clients.Client.
func (c *inbound) Info() clients.Info {
	info := clients.Info{Address: c.to, Since: c.opened}
	if o := c.sender.Load(); o != nil {
		info.Name = cmp.Or(o.Name, o.Source)
	}
	return info
}

// Usage implements clients.Client.
func (c *inbound) Usage() clients.Usage {
	u := c.outbox.Usage()
	u.Published = c.in.reported.Load()
	return u
}

// ID implements clients.Client.
func (e *endpoint) ID() clients.ID { return clients.ID{Kind: clients.RMREndpoint, Number: e.id} }

// Info implements clients.Client.
func (e *endpoint) Info() clients.Info {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.link == nil {
		return clients.Info{Name: e.name, Address: e.name}
	}
	if e.detour() != nil {
		return clients.Info{Name: e.name, Address: e.name, Since: e.link.opened}
	}
	return clients.Info{Name: e.name, Address: e.link.nc.RemoteAddr().String(), Since: e.link.opened}
}

package nats

import (
	"strings"

	"floe/transport/clients"
)

// Clients returns the open connections.
func (s *Server) Clients() []clients.Client {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := make([]clients.Client, 0, len(s.conns))
	for c := range s.conns {
		all = append(all, c)
	}
	return all
}

// introduce records what the client's CONNECT says about it.
func (c *conn) introduce(o *options) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.about.Name, c.about.Library = string(o.Name), strings.TrimSpace(string(o.Lang+" "+o.Version))
	c.client.Identify(c.about.Name, c.about.Address)
}

// ID implements clients.Client.
func (c *conn) ID() clients.ID { return clients.ID{Kind: clients.NATS, Number: c.id} }

// Info implements clients.Client.
func (c *conn) Info() clients.Info {
	c.mu.Lock()
	defer c.mu.Unlock()
	info := c.about
	for _, sub := range c.client.Restricted() {
		if !c.client.MaySubscribe(sub.Pattern) {
			info.Suspended = append(info.Suspended, sub.Pattern)
		}
	}
	return info
}

// Usage implements clients.Client.
func (c *conn) Usage() clients.Usage {
	u := c.client.Usage()
	u.Published = c.published.Load()
	return u
}

// Subscriptions implements clients.Client.
func (c *conn) Subscriptions() []clients.Subscription { return c.client.Subscriptions() }

// Disconnect implements clients.Client. It sends no -ERR line, after which most libraries would not reconnect.
func (c *conn) Disconnect() { c.abort() }

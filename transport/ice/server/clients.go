package server

import (
	"sync/atomic"

	"floe/topics/access"
	"floe/transport/clients"
)

// connNumbers numbers the connections of all servers, because a node may run several.
var connNumbers atomic.Uint64

// Clients returns the open connections.
func (s *Server) Clients() (all []clients.Client) {
	for _, ln := range s.all() {
		ln.each(func(c *conn) { all = append(all, c) })
	}
	return all
}

// ID implements clients.Client.
func (c *conn) ID() clients.ID { return clients.ID{Kind: clients.Ice, Number: c.number} }

// Info implements clients.Client. The Ice protocol gives a connection no name, so that of the certificate is used.
func (c *conn) Info() clients.Info {
	info := clients.Info{Address: c.peer, Since: c.opened}
	if c.ready.Load() && c.request.client.certified { // the client does not change after the handshake
		info.Name = c.request.client.name
		info.Principal = access.Certificate(info.Name)
		if s := c.request.client.access; s != nil {
			info.Principal = s.Current().Client.Name
		}
	}
	return info
}

// Usage implements clients.Client.
func (c *conn) Usage() clients.Usage { return clients.Usage{Published: c.published.Load()} }

// Subscriptions implements clients.Client. An Ice subscription does not belong to a connection.
func (c *conn) Subscriptions() []clients.Subscription { return nil }

// Disconnect implements clients.Client.
func (c *conn) Disconnect() { c.close() }

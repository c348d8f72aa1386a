package manager

import "floe/transport/clients"

// Clients returns the connections to and from apps.
func (m *Manager) Clients() (all []clients.Client) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for c := range m.conns {
		all = append(all, c)
	}
	return all
}

// ID implements clients.Client.
func (c *conn) ID() clients.ID { return clients.ID{Kind: clients.RMRControl, Number: c.number} }

// Info implements clients.Client.
func (c *conn) Info() clients.Info {
	c.mu.Lock()
	defer c.mu.Unlock()
	return clients.Info{Address: c.remote, Name: c.name, Since: c.opened}
}

// Usage implements clients.Client. Route tables are not counted as messages.
func (c *conn) Usage() clients.Usage { return clients.Usage{} }

// Subscriptions implements clients.Client.
func (c *conn) Subscriptions() []clients.Subscription { return nil }

// Disconnect implements clients.Client. It discards unsent data, which must not arrive after a newer table.
func (c *conn) Disconnect() { c.abort() }

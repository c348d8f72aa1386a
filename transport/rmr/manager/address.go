package manager

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"sync"

	"floe/fsm"
	"floe/transport/internal/appaddr"
)

// addressBook finds apps by control address or data endpoint. It builds each index on first use.
type addressBook struct {
	apps      []fsm.App
	homes     homes
	index     sync.Once
	byAddress map[string][]*fsm.App

	indexEndpoints sync.Once
	byEndpoint     map[string][]string
}

// allAt returns the apps with a control address, newest first.
func (b *addressBook) allAt(address string) []*fsm.App {
	b.index.Do(func() {
		b.byAddress = make(map[string][]*fsm.App, len(b.apps))
		for i := range b.apps {
			for _, control := range b.apps[i].Control {
				b.byAddress[control] = append(b.byAddress[control], &b.apps[i])
			}
		}
		for _, apps := range b.byAddress {
			slices.SortStableFunc(apps, func(x, y *fsm.App) int { return cmp.Compare(y.Serial, x.Serial) })
		}
	})
	return b.byAddress[address]
}

// at returns the newest app with a control address, or nil.
func (b *addressBook) at(address string) *fsm.App {
	if all := b.allAt(address); len(all) > 0 {
		return all[0]
	}
	return nil
}

// alias returns the app at the other end of a dialed connection, or nil. The app may be known under another address than
// the one dialed. Its last acknowledgement gives its own name and IP address, so alias first looks for a registered app
// that has both. Failing that, it looks up the connection's remote address.
func (b *addressBook) alias(c *connState) *fsm.App {
	for _, a := range b.allAt(c.source.ip) {
		if !a.Dialed && slices.Contains(a.Control, c.source.name) {
			return a
		}
	}
	return b.at(c.remote)
}

// receiving returns the names of the apps that receive the messages for a data endpoint.
func (b *addressBook) receiving(endpoint string) []string {
	b.indexEndpoints.Do(func() {
		b.byEndpoint = map[string][]string{}
		for _, a := range b.apps {
			for _, e := range appaddr.Endpoints(a) {
				b.byEndpoint[e] = append(b.byEndpoint[e], a.Name)
			}
		}
	})
	return b.byEndpoint[endpoint]
}

// Reachable reports whether the app that receives messages at endpoint is running: it is connected to the node that
// serves it, or it accepts connections on its data port or a control port. A paused app is connected, but soon accepts
// no more connections.
func (m *Manager) Reachable(ctx context.Context, endpoint string) bool {
	v, book := m.cfg.Cluster.View(), m.addresses.Load()
	addresses := []string{endpoint}
	if control := fsm.ControlAddress(endpoint); book.at(control) == nil {
		addresses = append(addresses, control)
	}
	for _, name := range book.receiving(endpoint) {
		a, _ := v.App(name)
		if m.isConnected(ctx, a) {
			return true
		}
		addresses = append(addresses, a.Control...)
	}
	return m.cfg.Observer.Reaches(ctx, m.cfg.DialTimeout, slices.DeleteFunc(addresses, m.isManagerAddress)...)
}

// Connected returns the data endpoints of the apps that are connected to the nodes that serve them.
func (m *Manager) Connected(ctx context.Context) map[string]bool {
	v, connected := m.cfg.Cluster.View(), map[string]bool{}
	for _, status := range m.AllApps(ctx) {
		if a, known := v.App(status.Name); known && status.Connected {
			for _, endpoint := range appaddr.Endpoints(a) {
				connected[endpoint] = true
			}
		}
	}
	return connected
}

func (m *Manager) isConnected(ctx context.Context, a fsm.App) bool {
	ctx, cancel := context.WithTimeout(ctx, gatherTimeout/4)
	defer cancel()
	list, _ := m.appsOf(ctx, a.Node) // if the node does not respond, dialing decides
	return slices.ContainsFunc(list, func(s AppStatus) bool { return s.Name == a.Name && s.Connected })
}

func (c *Config) connect(ctx context.Context, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, c.DialTimeout)
	defer cancel()
	return c.Dial(ctx, "tcp", address)
}

// checkControlAddress refuses a node's own listener and an app's data port, where a table would do harm.
func (m *Manager) checkControlAddress(address string) error {
	if m.isManagerAddress(address) {
		return fmt.Errorf("%s is a listener of this cluster", address)
	}
	if m.cfg.Cluster.View().Routes.Facts.IsDataPort(address) {
		return fmt.Errorf("%s is a data port: set RMR_CTL_PORT and RMR_RTG_SVC so that the app requests its table", address)
	}
	return nil
}

// dial connects to a control address.
func (m *Manager) dial(ctx context.Context, address string) dialResult {
	if err := m.checkControlAddress(address); err != nil {
		return dialResult{address, nil, err}
	}
	nc, err := m.cfg.connect(ctx, address)
	if err != nil {
		return dialResult{address, nil, err}
	}
	c := newConn(m, nc)
	c.address = address
	return dialResult{address, c, nil}
}

// isManagerAddress reports whether address is the route manager listener of some node. An app behind NAT can appear to
// have such an address.
func (m *Manager) isManagerAddress(address string) bool {
	for _, member := range m.cfg.Cluster.View().Members {
		if slices.Contains(member.Addresses[Listener], address) {
			return true
		}
	}
	return false
}

package manager

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"floe/fsm"
)

// addressBook finds apps by control address. It builds its index on first use.
type addressBook struct {
	apps      []fsm.App
	homes     homes
	index     sync.Once
	byAddress map[string]*fsm.App
}

func (b *addressBook) at(address string) *fsm.App {
	b.index.Do(func() {
		b.byAddress = make(map[string]*fsm.App, len(b.apps))
		for i := range b.apps {
			for _, control := range b.apps[i].Control {
				b.byAddress[control] = &b.apps[i]
			}
		}
	})
	return b.byAddress[address]
}

// alias returns the app at the other end of a dialed connection, or nil. The app may be known under another address than
// the one dialed. Its last acknowledgement gives its own name and IP address, so alias first looks for a registered app
// that has both. Failing that, it looks up the connection's remote address.
func (b *addressBook) alias(c *connState) *fsm.App {
	if a := b.at(c.source.ip); a != nil && !a.Dialed && slices.Contains(a.Control, c.source.name) {
		return a
	}
	return b.at(c.remote)
}

// Reachable reports whether the app that receives messages at endpoint accepts connections on a control address.
func (m *Manager) Reachable(ctx context.Context, endpoint string) bool {
	addresses := []string{fsm.ControlAddress(endpoint)}
	if a, known := m.cfg.Group.View().App(endpoint); known {
		addresses = append(addresses, a.Control...)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var reached atomic.Bool
	var wg sync.WaitGroup
	for _, address := range addresses {
		wg.Go(func() {
			if r := m.dial(ctx, address); r.err == nil {
				_ = r.conn.nc.Close()
				reached.Store(true)
				cancel()
			}
		})
	}
	wg.Wait()
	return reached.Load()
}

// dial connects to a control address. It refuses a node's own listener and an app's data port, where a table would do
// harm.
func (m *Manager) dial(ctx context.Context, address string) dialResult {
	if m.isManagerAddress(address) {
		return dialResult{address, nil, fmt.Errorf("%s is a listener of this cluster", address)}
	}
	if m.cfg.Group.View().Routes.Facts.IsDataPort(address) {
		const hint = "set RMR_CTL_PORT and RMR_RTG_SVC so that the app requests its table"
		return dialResult{address, nil, fmt.Errorf("%s is a data port: %s", address, hint)}
	}
	ctx, cancel := context.WithTimeout(ctx, m.cfg.DialTimeout)
	defer cancel()
	nc, err := m.cfg.Dial(ctx, "tcp", address)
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
	for _, member := range m.cfg.Group.View().Members {
		if slices.Contains(member.Addresses[Listener], address) {
			return true
		}
	}
	return false
}

package manager

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"floe/fsm"
)

// listenerRedial is the longest pause between attempts to reach a program that
// only listens. It is short because such a program cannot start without a table.
const listenerRedial = 2 * time.Second

// lostListener withdraws the acknowledgement of a program that only listens: it
// may have restarted, and would not say so.
func (s *session) lostListener() {
	if s.listens {
		s.m.acks.withdraw(s.name, s.serial)
		s.setStatus(func(st *status) { st.acked = 0 })
	}
}

// mirror reports whether the connection leads to a program that is served under
// another name. If so, nothing is sent here and that app's progress counts.
func (s *session) mirror() bool {
	if !s.listens {
		return false
	}
	other, found := s.m.addresses.Load().alias(s.conn)
	if !found || other.Name == s.name {
		return false
	}
	if s.last != nil { // what was sent here may have overtaken a newer table
		s.base, s.last = nil, nil
		s.m.requestResend(other.Name)
	}
	if other.Acked > 0 {
		s.m.acks.add(s.name, s.serial, other.Acked)
		s.setStatus(func(st *status) { st.acked, st.err = other.Acked, "" })
	}
	return true
}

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

// alias returns the app that a dialed connection leads to: the registered app whose control addresses are the sources
// of the last acknowledgement, or else the app at the connection's remote address.
func (b *addressBook) alias(c *conn) (*fsm.App, bool) {
	if a := b.at(c.source.ip); a != nil && !a.Dialed && slices.Contains(a.Control, c.source.name) {
		return a, true
	}
	a := b.at(c.nc.RemoteAddr().String())
	return a, a != nil
}

// Reachable reports whether the app that receives messages at endpoint accepts connections on a control address.
func (m *Manager) Reachable(ctx context.Context, endpoint string) bool {
	addresses := []string{fsm.ControlAddress(endpoint)}
	if a, known := m.cfg.Group.View().App(endpoint); known {
		addresses = a.Control
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var reached atomic.Bool
	var wg sync.WaitGroup
	for _, address := range addresses {
		wg.Go(func() {
			if d := m.dial(ctx, address); d.err == nil {
				_ = d.nc.Close()
				reached.Store(true)
				cancel()
			}
		})
	}
	wg.Wait()
	return reached.Load()
}

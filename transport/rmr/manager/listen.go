package manager

import "net"

// Serve accepts connections from apps until Shutdown closes l, and then returns nil. It may be called for several
// listeners.
func (m *Manager) Serve(l net.Listener) error {
	if !m.addListener(l) {
		return l.Close()
	}
	_ = m.gate.Serve(m.ctx.Done(), l.Accept, m.accept) // fails only once l is closed
	return nil
}

func (m *Manager) addListener(l net.Listener) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return false
	}
	m.listeners[l] = struct{}{}
	return true
}

func (m *Manager) accept(nc net.Conn) {
	c := newConn(m, nc)
	c.accepted = true
	if !m.addConn(c) {
		m.gate.Release(nc)
		_ = nc.Close()
	}
}

// addConn starts to read from c. It returns false if the manager has stopped.
func (m *Manager) addConn(c *conn) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return false
	}
	m.conns[c] = struct{}{}
	m.wg.Go(c.read)
	return true
}

func (m *Manager) removeConn(c *conn) {
	_ = c.nc.Close()
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, ok := m.conns[c]; ok && c.accepted {
		m.gate.Release(c.nc)
	}
	delete(m.conns, c)
}

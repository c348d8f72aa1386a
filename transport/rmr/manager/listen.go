package manager

import "net"

// Serve accepts connections of apps until Shutdown, which closes the
// listener; it then returns nil. Several listeners may be served.
func (m *Manager) Serve(l net.Listener) error {
	if !m.listen(l) {
		return l.Close()
	}
	_ = m.gate.Serve(m.ctx.Done(), l.Accept, m.accept) // fails only once l is closed
	return nil
}

func (m *Manager) listen(l net.Listener) bool {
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
	if !m.take(c) {
		m.gate.Release(nc)
		_ = nc.Close()
	}
}

// take begins to read a connection, unless the manager is shut down.
func (m *Manager) take(c *conn) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return false
	}
	m.conns[c] = struct{}{}
	m.wg.Go(c.read)
	return true
}

func (m *Manager) drop(c *conn) {
	_ = c.nc.Close()
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, ok := m.conns[c]; ok && c.accepted {
		m.gate.Release(c.nc)
	}
	delete(m.conns, c)
}

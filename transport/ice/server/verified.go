package server

import (
	"fmt"
	"net"
)

// ServeVerified is like [Server.Serve] for a listener that has already authenticated its clients. For each connection,
// identify returns the name that [Request.Certificate] reports, and the objects that replace Config.Objects. name
// labels the listener in logs and counters.
func (s *Server) ServeVerified(l net.Listener, name string, identify func(net.Conn) (string, Objects)) error {
	defer l.Close()
	ln := newListener(s, Transport{Name: name}, l)
	if !s.add(ln) {
		return ErrClosed
	}
	defer s.remove(ln)
	err := ln.gate.Serve(s.closed, l.Accept, func(socket net.Conn) {
		c, config := newConn(ln, socket), s.config
		c.config, c.request.client.certified = &config, true
		c.request.client.name, config.Objects = identify(socket)
		if !ln.enter(c) {
			ln.gate.Release(socket)
			socket.Close()
			return
		}
		go func() {
			defer ln.wg.Done()
			defer ln.gate.Release(socket)
			defer ln.leave(c)
			c.run()
		}()
	})
	if s.isClosed() {
		return nil
	}
	return fmt.Errorf("listener %s: %w", name, err)
}

package socket

import (
	"net"
	"net/netip"
)

const ForgetAfter = forgetAfter

// Enter registers a connection that has no socket.
func (p *Peers) Enter(address netip.Addr) *Counted {
	c := &Counted{tcp: &net.TCPConn{}, peers: p}
	p.register(c, address)
	return c
}

// Carry counts a read and a write of the given sizes.
func (c *Counted) Carry(received, sent int) {
	c.addReceived(received)
	c.addSent(sent)
}

package socket

import (
	"net"
	"net/netip"
)

// ReadPacket calls [net.UDPConn.ReadFromUDPAddrPort]. It remains for compatibility.
func ReadPacket(c *net.UDPConn, b []byte) (n int, from netip.AddrPort, err error) {
	return c.ReadFromUDPAddrPort(b)
}

// WritePacket calls [net.UDPConn.WriteToUDPAddrPort]. It remains for compatibility.
func WritePacket(c *net.UDPConn, b []byte, to netip.AddrPort) error {
	_, err := c.WriteToUDPAddrPort(b, to)
	return err
}

//go:build !linux

package socket

import (
	"net"
	"net/netip"
)

// ReadPacket is [net.UDPConn.ReadFromUDPAddrPort].
func ReadPacket(c *net.UDPConn, b []byte) (n int, from netip.AddrPort, err error) {
	return c.ReadFromUDPAddrPort(b)
}

// WritePacket is [net.UDPConn.WriteToUDPAddrPort].
func WritePacket(c *net.UDPConn, b []byte, to netip.AddrPort) error {
	_, err := c.WriteToUDPAddrPort(b, to)
	return err
}

package socket_test

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"testing"
	"time"

	"floe/transport/socket"
)

// listenUDP returns a socket, and its address at the loopback address ip.
func listenUDP(t *testing.T, listen, ip string) (*net.UDPConn, netip.AddrPort) {
	t.Helper()
	c, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.ParseIP(listen)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	c.SetDeadline(time.Now().Add(30 * time.Second))
	return c, netip.AddrPortFrom(netip.MustParseAddr(ip), c.LocalAddr().(*net.UDPAddr).AddrPort().Port())
}

func TestPacketsRoundTripOverIPv4AndIPv6(t *testing.T) {
	type family struct{ listen, ip string }
	families := []family{{"127.0.0.1", "127.0.0.1"}, {"127.0.0.1", "::ffff:127.0.0.1"}, {"", "127.0.0.1"}}
	if c, err := net.ListenPacket("udp6", "[::1]:0"); err == nil { // many containers lack IPv6
		c.Close()
		families = append(families, family{"::1", "::1"}, family{"", "::1"}, family{"", "::ffff:127.0.0.1"})
	}
	for _, f := range families {
		a, atA := listenUDP(t, f.listen, f.ip)
		b, atB := listenUDP(t, f.listen, f.ip)
		if err := socket.WritePacket(a, []byte("ping"), atB); err != nil {
			t.Fatalf("%v: %v", f, err)
		}
		buf := make([]byte, 16)
		n, from, err := socket.ReadPacket(b, buf)
		if err != nil || string(buf[:n]) != "ping" || from.Addr().Unmap() != atA.Addr().Unmap() || from.Port() != atA.Port() {
			t.Fatalf("%v: got %q from %v, %v; want ping from %v", f, buf[:n], from, err, atA)
		}
		if err := socket.WritePacket(b, []byte("ack"), from); err != nil {
			t.Fatalf("%v: %v", f, err)
		}
		if n, err := a.Read(buf); err != nil || string(buf[:n]) != "ack" {
			t.Errorf("%v: got %q, %v; want ack", f, buf[:n], err)
		}
	}
}

func TestPacketErrors(t *testing.T) {
	c, self := listenUDP(t, "127.0.0.1", "127.0.0.1")
	if err := socket.WritePacket(c, make([]byte, 70000), self); err == nil {
		t.Error("an oversized packet was sent")
	}
	if err := socket.WritePacket(c, []byte("x"), netip.AddrPortFrom(netip.IPv6Loopback(), self.Port())); err == nil {
		t.Error("an IPv4 socket sent to an IPv6 address")
	}
	c.SetReadDeadline(time.Now().Add(time.Millisecond))
	if _, _, err := socket.ReadPacket(c, make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("read: %v, want a timeout", err)
	}
	c.Close()
	if _, _, err := socket.ReadPacket(c, make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
		t.Errorf("read after close: %v", err)
	}
	if err := socket.WritePacket(c, []byte("x"), self); !errors.Is(err, net.ErrClosed) {
		t.Errorf("write after close: %v", err)
	}
}

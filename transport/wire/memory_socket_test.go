package wire

import (
	"bytes"
	"net"
	"net/netip"
	"sync"
	"testing"
)

// memorySockets maps a socketKey to its open *memorySocket.
var memorySockets sync.Map

type socketKey struct {
	test    testing.TB
	address netip.AddrPort
}

// memorySocket is a packetConn that exchanges packets with the other sockets of its test.
type memorySocket struct {
	socketKey
	received chan packet
	closed   chan struct{}
}

type packet struct {
	data []byte
	from netip.AddrPort
}

func listenPackets(t testing.TB, address netip.AddrPort) *memorySocket {
	s := &memorySocket{socketKey{t, address}, make(chan packet, 64), make(chan struct{})}
	memorySockets.Store(s.socketKey, s)
	return s
}

func (s *memorySocket) ReadFromUDPAddrPort(b []byte) (int, netip.AddrPort, error) {
	select {
	case p := <-s.received:
		return copy(b, p.data), p.from, nil
	case <-s.closed:
		return 0, netip.AddrPort{}, net.ErrClosed
	}
}

func (s *memorySocket) WriteToUDPAddrPort(b []byte, to netip.AddrPort) (int, error) {
	if _, open := memorySockets.Load(s.socketKey); !open {
		return 0, net.ErrClosed
	}
	if peer, open := memorySockets.Load(socketKey{s.test, to}); open {
		select {
		case peer.(*memorySocket).received <- packet{bytes.Clone(b), s.address}:
		default: // dropped, as with UDP
		}
	}
	return len(b), nil
}

func (s *memorySocket) Close() error {
	memorySockets.Delete(s.socketKey)
	close(s.closed)
	return nil
}

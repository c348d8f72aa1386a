package wire

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"floe/transport/resolve"
)

const (
	// packetQueue is the number of packets that may wait for memberlist. Further ones are dropped and counted.
	packetQueue = 1024
	// packetMax is the largest UDP payload.
	packetMax = 64 << 10
	// packetSockBuf is the receive buffer size requested from the kernel, to absorb bursts.
	packetSockBuf = 2 << 20
)

// gossip is memberlist's transport: the UDP socket and the TCP connections of kind gossip. It does not parse packets.
type gossip struct {
	port     *Port
	udp      packetConn
	packets  chan *memberlist.Packet
	streams  chan net.Conn // unbuffered, like raftLayer.conns
	dropped  atomic.Uint64
	done     chan struct{}
	readDone chan struct{} // closed when read has returned
	once     sync.Once
}

var _ memberlist.NodeAwareTransport = (*gossip)(nil)

// packetConn is a *net.UDPConn, or an in-memory socket in tests.
type packetConn interface {
	ReadFromUDPAddrPort(b []byte) (n int, from netip.AddrPort, err error)
	WriteToUDPAddrPort(b []byte, to netip.AddrPort) (int, error)
	Close() error
}

func newGossip(p *Port, udp packetConn) *gossip {
	return &gossip{
		port:     p,
		udp:      udp,
		packets:  make(chan *memberlist.Packet, packetQueue),
		streams:  make(chan net.Conn),
		done:     make(chan struct{}),
		readDone: make(chan struct{}),
	}
}

// GossipTransport returns the port's transport for memberlist. Its Shutdown method permanently closes the UDP socket
// and refuses gossip connections. The rest of the port keeps running.
func (p *Port) GossipTransport() memberlist.NodeAwareTransport { return p.gossip }

// FinalAdvertiseAddr returns ip and port when memberlist's configuration
// names them, else the port's advertised address, resolved. An unspecified
// address is refused.
func (g *gossip) FinalAdvertiseAddr(ip string, port int) (net.IP, int, error) {
	address := g.port.advertise
	if ip != "" {
		address = net.JoinHostPort(ip, fmt.Sprint(port))
	}
	resolved, err := resolveUDP(address)
	if err != nil {
		return nil, 0, fmt.Errorf("advertised address %s: %w", address, err)
	}
	if resolved.IP == nil || resolved.IP.IsUnspecified() {
		return nil, 0, fmt.Errorf("advertised address %s: %w", address, ErrNoAdvertise)
	}
	if ip4 := resolved.IP.To4(); ip4 != nil {
		return ip4, resolved.Port, nil
	}
	return resolved.IP, resolved.Port, nil
}

// WriteTo sends one packet to a host:port.
func (g *gossip) WriteTo(b []byte, address string) (time.Time, error) {
	to, err := udpAddress(address)
	if err != nil {
		return time.Time{}, err
	}
	_, err = g.udp.WriteToUDPAddrPort(b, to)
	return time.Now(), err
}

// WriteToAddress sends one packet; the name is not used.
func (g *gossip) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	return g.WriteTo(b, a.Addr)
}

func udpAddress(address string) (netip.AddrPort, error) {
	if to, err := netip.ParseAddrPort(address); err == nil {
		return to, nil
	}
	to, err := resolveUDP(address)
	if err != nil {
		return netip.AddrPort{}, err
	}
	return to.AddrPort(), nil
}

// resolveUDP is net.ResolveUDPAddr, also for names that only the system's resolver knows.
func resolveUDP(address string) (*net.UDPAddr, error) {
	return net.ResolveUDPAddr("udp", resolve.Address(context.Background(), address))
}

// PacketCh delivers received packets.
func (g *gossip) PacketCh() <-chan *memberlist.Packet { return g.packets }

// StreamCh delivers accepted gossip connections.
func (g *gossip) StreamCh() <-chan net.Conn { return g.streams }

// DialTimeout opens a gossip connection to another node's peer port.
func (g *gossip) DialTimeout(address string, timeout time.Duration) (net.Conn, error) {
	return g.port.client.dialConn(address, kindGossip, timeout)
}

// DialAddressTimeout opens a gossip connection; the name is not used.
func (g *gossip) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	return g.DialTimeout(a.Addr, timeout)
}

// Shutdown closes the UDP socket and refuses further gossip connections. It
// waits for the packet reader.
func (g *gossip) Shutdown() error {
	g.close()
	<-g.readDone
	return nil
}

func (g *gossip) close() {
	g.once.Do(func() {
		close(g.done)
		_ = g.udp.Close()
	})
}

func (g *gossip) closed() bool {
	select {
	case <-g.done:
		return true
	default:
		return false
	}
}

func (g *gossip) hand(c *conn) {
	g.port.handOver(c, func(c *conn, timeout <-chan time.Time) bool {
		select {
		case g.streams <- &gossipConn{conn: c, onBadInput: g.badInputReporter(c)}:
			return true
		case <-g.done:
		case <-timeout:
		}
		return false
	})
}

// badInputReporter returns a function that logs and counts invalid input on c.
func (g *gossip) badInputReporter(c *conn) func(error) {
	return func(err error) { g.port.gate.BadInput(c.RemoteAddr(), err) }
}

// read receives packets until the socket is closed.
func (g *gossip) read() {
	defer close(g.readDone)
	buf := make([]byte, packetMax)
	for {
		n, from, err := g.udp.ReadFromUDPAddrPort(buf)
		now := time.Now()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			g.backOff(err)
			continue
		}
		if n > 0 && g.port.admitsDatagram(from.Addr()) {
			g.deliver(&memberlist.Packet{
				Buf:       slices.Clone(buf[:n]),
				From:      net.UDPAddrFromAddrPort(netip.AddrPortFrom(from.Addr().Unmap(), from.Port())),
				Timestamp: now,
			})
		}
	}
}

func (g *gossip) deliver(packet *memberlist.Packet) {
	select {
	case g.packets <- packet:
	default:
		g.dropped.Add(1)
		g.port.gate.Warn("gossip packets are dropped, this node is too slow")
	}
}

// backOff keeps the read loop from spinning on a failing socket.
func (g *gossip) backOff(err error) {
	g.port.gate.Warn("gossip socket read failed, trying again", "error", err)
	select {
	case <-g.done:
	case <-time.After(5 * time.Millisecond):
	}
}

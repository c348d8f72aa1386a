// Package socket provides a fast path for plain TCP connections, and per-peer traffic counters. Start with [Wrap] for
// the first and [Peers] for the second.
//
// The net package notifies Go's scheduler of every system call, because the call might block. On a node that forwards
// single events, that wakes the runtime's sysmon thread for every read and write, which costs more than the call
// itself. Sockets are non-blocking anyway, so [Conn] uses raw system calls. It leaves waiting to the network poller, so
// deadlines and Close work as usual.
//
// [Peers] counts connections and bytes by remote IP address, at the cost of one atomic addition per read or write.
package socket

import (
	"cmp"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"floe/transport/internal/listen"
)

const (
	// MaxPeers is the number of addresses per listener that are tracked individually. All others share one total.
	MaxPeers = 256
	// forgetAfter is how long an address without open connections stays tracked.
	forgetAfter = 5 * time.Minute
)

// Peers counts a listener's connections and bytes by remote IP address. Up to [MaxPeers] addresses are tracked
// individually, and the rest share one total. When an idle address is forgotten, its counts move to that total, so the
// sum over all entries never decreases. The zero value is ready for use, and it is safe for concurrent use.
type Peers struct {
	mu sync.Mutex
	// byAddress holds every address that has an open connection or is tracked individually.
	byAddress map[netip.Addr]*peer
	tracked   int     // number of individually tracked addresses
	other     Traffic // totals of forgotten addresses
}

// peer holds the connections and totals of one remote address.
type peer struct {
	address   netip.Addr
	tracked   bool // reported individually
	forgotten bool // removed from Peers.byAddress
	conns     map[*Counted]struct{}
	totals    Traffic   // totals, except for bytes still counted in conns
	idleSince time.Time // when the last connection closed
}

// Traffic holds the counters of a set of connections.
type Traffic struct {
	// Open is the number of currently open connections.
	Open int
	// Accepted is the total number of connections.
	Accepted uint64
	// Received and Sent are total bytes, including TLS overhead but not TCP headers.
	Received, Sent uint64
}

// PeerTraffic holds the counters of one peer.
type PeerTraffic struct {
	// Peer is the peer's address. The zero Addr means all peers that are not tracked individually.
	Peer netip.Addr
	Traffic
}

// add adds all counters except Open.
func (t *Traffic) add(more Traffic) {
	t.Accepted += more.Accepted
	t.Received += more.Received
	t.Sent += more.Sent
}

// Listener wraps l so that it returns plain TCP connections as *[Counted].
func (p *Peers) Listener(l net.Listener) net.Listener { return &listener{l, p} }

type listener struct {
	net.Listener
	peers *Peers
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.peers.Count(nc), nil
}

// Count wraps nc in a [Counted]. It returns nc unchanged if nc is not a plain TCP connection.
func (p *Peers) Count(nc net.Conn) net.Conn {
	tcp, plain := nc.(*net.TCPConn)
	if !plain {
		return nc
	}
	c := &Counted{Conn: tcp, tcp: tcp, peers: p}
	p.register(c, addressOf(tcp))
	return c
}

// addressOf returns the remote IP address. It may be zero if the peer has already disconnected.
func addressOf(tcp *net.TCPConn) netip.Addr {
	a, ok := tcp.RemoteAddr().(*net.TCPAddr)
	if !ok {
		return netip.Addr{}
	}
	return a.AddrPort().Addr().Unmap().WithZone("")
}

func (p *Peers) register(c *Counted, address netip.Addr) {
	p.mu.Lock()
	defer p.mu.Unlock()
	q := p.byAddress[address]
	if q == nil {
		q = p.addPeer(address)
	}
	q.conns[c] = struct{}{}
	q.totals.Accepted++
	c.peer = q
}

// addPeer adds an address, and tracks it individually if there is space.
func (p *Peers) addPeer(address netip.Addr) *peer {
	q := &peer{address: address, conns: map[*Counted]struct{}{}, tracked: address.IsValid() && p.tracked < MaxPeers}
	if q.tracked {
		p.tracked++
	}
	if p.byAddress == nil {
		p.byAddress = map[netip.Addr]*peer{}
	}
	p.byAddress[address] = q
	return q
}

// unregister removes a closed connection.
func (p *Peers) unregister(c *Counted) {
	p.mu.Lock()
	defer p.mu.Unlock()
	q := c.peer
	p.collect(c)
	delete(q.conns, c)
	if len(q.conns) > 0 {
		return
	}
	q.idleSince = time.Now()
	if !q.tracked {
		p.forget(q)
	}
}

// collectLate collects bytes that a connection counted after it was closed.
func (p *Peers) collectLate(c *Counted) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.collect(c)
}

// collect moves a connection's byte counts to its peer's totals.
func (p *Peers) collect(c *Counted) {
	totals := &c.peer.totals
	if c.peer.forgotten {
		totals = &p.other
	}
	totals.add(Traffic{Received: c.received.Swap(0), Sent: c.sent.Swap(0)})
}

// forget removes a peer without connections, and adds its counts to the shared total.
func (p *Peers) forget(q *peer) {
	p.other.add(q.totals)
	q.forgotten = true
	delete(p.byAddress, q.address)
	if q.tracked {
		p.tracked--
	}
}

// Figures returns the counters of each tracked peer, sorted by address. The total of all other peers comes last, unless
// it is zero.
func (p *Peers) Figures() []PeerTraffic {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.forgetIdle(time.Now())
	p.promote()
	out := make([]PeerTraffic, 0, p.tracked+1)
	others := p.other
	for _, q := range p.byAddress {
		t := q.traffic()
		if q.tracked {
			out = append(out, PeerTraffic{q.address, t})
			continue
		}
		others.Open += t.Open
		others.add(t)
	}
	slices.SortFunc(out, func(a, b PeerTraffic) int { return a.Peer.Compare(b.Peer) })
	if others != (Traffic{}) {
		out = append(out, PeerTraffic{Traffic: others})
	}
	return out
}

func (q *peer) traffic() Traffic {
	t := q.totals
	t.Open = len(q.conns)
	for c := range q.conns {
		t.Received += c.received.Load()
		t.Sent += c.sent.Load()
	}
	return t
}

// forgetIdle forgets the peers that have had no connection for forgetAfter.
func (p *Peers) forgetIdle(now time.Time) {
	for _, q := range p.byAddress {
		if len(q.conns) == 0 && now.Sub(q.idleSince) >= forgetAfter {
			p.forget(q)
		}
	}
}

// promote fills free tracking slots with the untracked peers that have the most connections. Their earlier traffic
// stays in the shared total.
func (p *Peers) promote() {
	free := MaxPeers - p.tracked
	if free == 0 || len(p.byAddress) == p.tracked {
		return
	}
	others := slices.Collect(maps.Values(p.byAddress))
	others = slices.DeleteFunc(others, func(q *peer) bool { return q.tracked || !q.address.IsValid() })
	slices.SortFunc(others, func(a, b *peer) int {
		return cmp.Or(cmp.Compare(len(b.conns), len(a.conns)), a.address.Compare(b.address))
	})
	for _, q := range others[:min(len(others), free)] {
		for c := range q.conns {
			p.collect(c)
		}
		p.other.add(q.totals)
		q.totals, q.tracked = Traffic{}, true
		p.tracked++
	}
}

// Gate is the accept loop that all listeners share. The alias makes it available to packages outside transport.
type Gate = listen.Gate

// GateStats are the counters of a [Gate].
type GateStats = listen.Stats

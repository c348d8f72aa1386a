package clustertest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/hashicorp/raft"

	"floe/cluster"
)

// Network is an in-memory network. Each host has a name, which is its node's id, and an address. A cut from A to B
// blocks the calls, connections and packets that A initiates to B, and breaks those that are open. Network is safe for
// concurrent use.
type Network struct {
	mu    sync.Mutex
	hosts map[string]*Host // by address
	cuts  map[cut]bool
	loses map[Layer]func() bool
	conns map[*conn]struct{}
	next  int

	traffic map[cut]int // see Traffic

	rates  map[string]int      // by host name; see Throttle
	silent map[string]int      // attempts by address; see Silence
	names  map[string][]string // see SetName

	delay func(method string) time.Duration // see DelayCalls
}

// Layer is a class of traffic between nodes.
type Layer int

// The layers: Raft's connections, memberlist's packets and connections, and calls.
const (
	Raft Layer = iota
	Gossip
	Calls
)

var allLayers = []Layer{Raft, Gossip, Calls}

type cut struct {
	layer    Layer
	from, to string
}

// NewNetwork returns an empty network without cuts.
func NewNetwork() *Network {
	return &Network{
		hosts: map[string]*Host{}, cuts: map[cut]bool{}, loses: map[Layer]func() bool{}, conns: map[*conn]struct{}{},
		rates: map[string]int{}, silent: map[string]int{}, names: map[string][]string{}, traffic: map[cut]int{},
	}
}

// NewAddress returns an address that was not used before.
func (n *Network) NewAddress() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.next++
	return net.JoinHostPort(fmt.Sprintf("10.%d.%d.%d", n.next>>16, n.next>>8&255, n.next&255), "7400")
}

// Cut blocks the traffic from one host to another, on the given layers or else on all.
func (n *Network) Cut(from, to string, layers ...Layer) {
	if len(layers) == 0 {
		layers = allLayers
	}
	n.disrupt(func() {
		for _, layer := range layers {
			n.cuts[cut{layer, from, to}] = true
		}
	})
}

// disrupt applies a fault in one step, and then closes the connections that it blocks. A node can start an election as
// soon as a connection closes, so it must not see a part of the fault.
func (n *Network) disrupt(fault func()) {
	n.mu.Lock()
	fault()
	var broken []*conn
	for c := range n.conns {
		if n.blocks(c.layer, c.from, c.to) {
			broken = append(broken, c)
		}
	}
	n.mu.Unlock()
	for _, c := range broken {
		c.Close()
	}
}

// blocks reports whether either host is closed, or the path is cut. The caller holds mu.
func (n *Network) blocks(layer Layer, from, to *Host) bool {
	return from.closed || to.closed || n.cuts[cut{layer, from.name, to.name}]
}

// Lose makes each packet, connection or call of a layer fail if lost returns true, until HealAll.
func (n *Network) Lose(layer Layer, lost func() bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.loses[layer] = lost
}

// LoseAnswers drops all further responses on the open connections that one host has dialled to another. The connections
// stay open.
func (n *Network) LoseAnswers(from, to string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for c := range n.conns {
		if c.dialled && c.from.name == from && c.to.name == to {
			c.deaf.Store(true)
		}
	}
}

// Heal removes the cuts from one host to another.
func (n *Network) Heal(from, to string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, layer := range allLayers {
		delete(n.cuts, cut{layer, from, to})
	}
}

// Isolate cuts one host off from all others given, both ways.
func (n *Network) Isolate(name string, others ...string) {
	n.disrupt(func() {
		for _, other := range others {
			if other == name {
				continue
			}
			for _, layer := range allLayers {
				n.cuts[cut{layer, name, other}] = true
				n.cuts[cut{layer, other, name}] = true
			}
		}
	})
}

// HealAll removes all cuts and losses.
func (n *Network) HealAll() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.cuts)
	clear(n.loses)
}

var errUnreachable = errors.New("host unreachable")

// reach returns the host at an address, or an error if the calling host cannot reach it on that layer.
func (n *Network) reach(layer Layer, from *Host, address string) (*Host, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if resolved := n.names[address]; len(resolved) > 0 {
		address = resolved[0]
	}
	host := n.hosts[address]
	lost := n.loses[layer]
	if host == nil || n.blocks(layer, from, host) || lost != nil && lost() {
		return nil, fmt.Errorf("%s: %w", address, errUnreachable)
	}
	n.traffic[cut{layer, from.name, host.name}]++
	return host, nil
}

// Host is one process on the network.
type Host struct {
	network *Network
	name    string
	address string
	ip      net.IP
	port    int
	raft    chan net.Conn
	gossip  chan net.Conn
	packets chan *memberlist.Packet
	closed  bool // guarded by network.mu

	mu      sync.Mutex
	handler func(context.Context, net.Addr, string, []byte) ([]byte, error)
	down    chan struct{}
	once    sync.Once
}

// Host puts a host on the network.
func (n *Network) Host(name, address string) *Host {
	ip, port, _ := net.SplitHostPort(address)
	number, _ := strconv.Atoi(port)
	h := &Host{
		network: n, name: name, address: address, ip: net.ParseIP(ip).To4(), port: number,
		raft: make(chan net.Conn, 16), gossip: make(chan net.Conn, 16),
		packets: make(chan *memberlist.Packet, 1024), down: make(chan struct{}),
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.hosts[address] = h
	return h
}

// Close takes the host off the network and breaks its connections. It can then neither send nor receive.
func (h *Host) Close() { h.network.closeHosts(h) }

// closeHosts closes hosts at the same moment.
func (n *Network) closeHosts(hosts ...*Host) {
	n.disrupt(func() {
		for _, h := range hosts {
			h.closed = true
			h.once.Do(func() { close(h.down) })
			if n.hosts[h.address] == h {
				delete(n.hosts, h.address)
			}
		}
	})
}

// Network returns the cluster.Network for a node on this host.
func (h *Host) Network() cluster.Network {
	return cluster.Network{Raft: raftLayer{h}, Gossip: gossipLayer{h}, Caller: h, Server: h, Address: h.address}
}

// Serve implements cluster.Server.
func (h *Host) Serve(handler func(context.Context, net.Addr, string, []byte) ([]byte, error)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.handler = handler
}

// notSent and remote are errors of calls, as package cluster expects them.
type notSent struct{ error }

func (notSent) NotSent() bool { return true }

type remote struct{ code, text string }

func (e remote) Error() string     { return e.text }
func (e remote) ErrorCode() string { return e.code }

// errLost means that the call arrived, but its response did not.
var errLost = errors.New("connection lost before the answer")

// Call calls a method at an address.
func (h *Host) Call(ctx context.Context, address, method string, body []byte) ([]byte, error) {
	if h.network.isSilenced(address) {
		<-ctx.Done()
		return nil, notSent{ctx.Err()}
	}
	to, err := h.network.reach(Calls, h, address)
	if err != nil {
		return nil, notSent{err}
	}
	to.mu.Lock()
	handler := to.handler
	to.mu.Unlock()
	if handler == nil {
		return nil, notSent{fmt.Errorf("%s: nothing is served", address)}
	}
	body = bytes.Clone(body)
	if to.serveLate(method, func(ctx context.Context) { _, _ = handler(ctx, addr(h.address), method, body) }) {
		return nil, errLost
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	done := make(chan struct{})
	var reply []byte
	go func() {
		defer close(done)
		reply, err = handler(ctx, addr(h.address), method, body)
	}()
	select {
	case <-done:
	case <-ctx.Done():
		return nil, fmt.Errorf("call %s at %s: %w", method, address, ctx.Err())
	case <-to.down:
		return nil, errLost
	}
	if _, gone := h.network.reach(Calls, h, address); gone != nil {
		return nil, errLost
	}
	return reply, asRemote(err)
}

// asRemote reduces a handler's error to what the caller would receive: its code and text.
func asRemote(err error) error {
	if err == nil {
		return nil
	}
	var coded interface{ ErrorCode() string }
	if errors.As(err, &coded) {
		return remote{coded.ErrorCode(), err.Error()}
	}
	return remote{"", err.Error()}
}

func (h *Host) dial(layer Layer, address string, timeout time.Duration) (net.Conn, error) {
	if h.network.isSilenced(address) {
		time.Sleep(timeout)
		return nil, fmt.Errorf("dial %s: %w", address, context.DeadlineExceeded)
	}
	to, err := h.network.reach(layer, h, address)
	if err != nil {
		return nil, err
	}
	near, far := net.Pipe()
	a := h.network.keep(near, layer, h, to)
	a.dialled = true
	b := h.network.keep(far, layer, h, to)
	queue := to.raft
	if layer == Gossip {
		queue = to.gossip
	}
	select {
	case queue <- b:
		return a, nil
	case <-time.After(timeout):
	case <-to.down:
	}
	a.Close()
	b.Close()
	return nil, fmt.Errorf("dial %s: %w", address, errUnreachable)
}

type conn struct {
	net.Conn
	network  *Network
	layer    Layer
	from, to *Host // from has dialled
	dialled  bool  // whether this is the dialling end
	deaf     atomic.Bool
}

func (n *Network) keep(c net.Conn, layer Layer, from, to *Host) *conn {
	k := &conn{Conn: c, network: n, layer: layer, from: from, to: to}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.conns[k] = struct{}{}
	return k
}

// Read discards incoming data after LoseAnswers.
func (c *conn) Read(b []byte) (int, error) {
	for {
		n, err := c.Conn.Read(b)
		if err != nil || !c.deaf.Load() {
			return n, err
		}
	}
}

func (c *conn) RemoteAddr() net.Addr {
	if c.dialled {
		return addr(c.to.address)
	}
	return addr(c.from.address)
}

// Close closes one end, and so both.
func (c *conn) Close() error {
	c.network.mu.Lock()
	delete(c.network.conns, c)
	c.network.mu.Unlock()
	return c.Conn.Close()
}

type addr string

func (addr) Network() string  { return "memory" }
func (a addr) String() string { return string(a) }

// raftLayer implements raft.StreamLayer.
type raftLayer struct{ h *Host }

func (l raftLayer) Accept() (net.Conn, error) {
	select {
	case c := <-l.h.raft:
		return c, nil
	case <-l.h.down:
		return nil, net.ErrClosed
	}
}

func (l raftLayer) Close() error   { l.h.once.Do(func() { close(l.h.down) }); return nil }
func (l raftLayer) Addr() net.Addr { return addr(l.h.address) }
func (l raftLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return l.h.dial(Raft, string(address), timeout)
}

// gossipLayer implements memberlist.NodeAwareTransport. It drops packets when its queue is full, as UDP would.
type gossipLayer struct{ h *Host }

func (l gossipLayer) FinalAdvertiseAddr(ip string, port int) (net.IP, int, error) {
	if ip != "" {
		return net.ParseIP(ip).To4(), port, nil
	}
	return l.h.ip, l.h.port, nil
}
func (l gossipLayer) PacketCh() <-chan *memberlist.Packet { return l.h.packets }
func (l gossipLayer) StreamCh() <-chan net.Conn           { return l.h.gossip }
func (l gossipLayer) Shutdown() error                     { return nil }

func (l gossipLayer) WriteTo(b []byte, address string) (time.Time, error) {
	now := time.Now()
	to, err := l.h.network.reach(Gossip, l.h, address)
	if err != nil {
		return now, nil // dropped without an error, as with UDP
	}
	from := &net.UDPAddr{IP: l.h.ip, Port: l.h.port}
	select {
	case to.packets <- &memberlist.Packet{Buf: bytes.Clone(b), From: from, Timestamp: now}:
	default:
	}
	return now, nil
}

func (l gossipLayer) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	return l.WriteTo(b, a.Addr)
}

func (l gossipLayer) DialTimeout(address string, timeout time.Duration) (net.Conn, error) {
	c, err := l.h.dial(Gossip, address, timeout)
	if err != nil {
		return nil, err
	}
	// memberlist writes its label before it sets a deadline, and that write would block forever if the other node runs
	// no gossip.
	return c, c.SetDeadline(time.Now().Add(timeout))
}

func (l gossipLayer) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	return l.DialTimeout(a.Addr, timeout)
}

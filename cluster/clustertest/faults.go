package clustertest

import (
	"context"
	"io"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster"
)

// Throttle limits each Raft connection to the named host to a rate in bytes per second. Zero lifts the limit.
func (n *Network) Throttle(name string, rate int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.rates[name] = rate
}

// Write writes at the rate that Throttle allows. On a blocked path it closes the connection instead.
func (c *conn) Write(b []byte) (int, error) {
	c.network.mu.Lock()
	if c.network.blocks(c.layer, c.from, c.to) {
		c.network.mu.Unlock()
		c.Close()
		return 0, io.ErrClosedPipe
	}
	rate := c.network.rates[c.to.name]
	if c.layer == Raft && c.dialled {
		c.network.traffic[cut{Raft, c.from.name, c.to.name}]++
	}
	c.network.mu.Unlock()
	if rate == 0 || c.layer != Raft || !c.dialled {
		return c.Conn.Write(b)
	}
	done := 0
	for packet := range slices.Chunk(b, 8<<10) {
		time.Sleep(time.Duration(len(packet)) * time.Second / time.Duration(rate))
		n, err := c.Conn.Write(packet)
		done += n
		if err != nil {
			return done, err
		}
	}
	return done, nil
}

// Silence makes calls and connections to an address wait for their timeout, as those to a deleted pod do.
func (n *Network) Silence(address string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.silent[address] = 0
}

// Attempts counts the calls and connections to an address since Silence.
func (n *Network) Attempts(address string) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.silent[address]
}

// isSilenced reports whether Silence was called for an address, and counts the attempt.
func (n *Network) isSilenced(address string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	_, silent := n.silent[address]
	if silent {
		n.silent[address]++
	}
	return silent
}

// SetName makes a name (host:port) resolve to the addresses. With none, the lookup fails.
func (n *Network) SetName(name string, addresses ...string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.names[name] = addresses
}

// Resolve implements cluster.Resolver.
func (h *Host) Resolve(_ context.Context, address string) ([]string, error) {
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	addresses, named := h.network.names[address]
	switch {
	case !named:
		return []string{address}, nil
	case len(addresses) == 0:
		return nil, &net.DNSError{Name: address, Err: "no such host", IsNotFound: true}
	}
	return slices.Clone(addresses), nil
}

// Traffic returns the number of calls, packets and connections from one host to another on a layer. For Raft it counts
// requests too.
func (n *Network) Traffic(layer Layer, from, to string) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.traffic[cut{layer, from, to}]
}

// ResetTraffic sets the counts of Traffic to zero.
func (n *Network) ResetTraffic() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.traffic)
}

// HoldAnswers blocks the node's responses to Raft requests until release is called. If it is called again, responses
// written from then on wait for the new release function instead.
func (n *Node) HoldAnswers() (release func()) {
	held := make(chan struct{})
	n.held.Store(&held)
	return func() { close(held) }
}

type holdingLayer struct {
	raft.StreamLayer
	held *atomic.Pointer[chan struct{}]
}

func (l holdingLayer) Accept() (net.Conn, error) {
	c, err := l.StreamLayer.Accept()
	if err != nil {
		return nil, err
	}
	return &holdingConn{c, l.held}, nil
}

type holdingConn struct {
	net.Conn
	held *atomic.Pointer[chan struct{}]
}

func (c *holdingConn) Write(b []byte) (int, error) {
	if held := c.held.Load(); held != nil {
		<-*held
	}
	return c.Conn.Write(b)
}

// DelayCalls holds each call for the time that delay returns for its method, unless that is 0. The caller sees a broken
// connection at once, and the call is served later all the same. A nil function ends the fault for new calls.
func (n *Network) DelayCalls(delay func(method string) time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.delay = delay
}

// serveLate reports whether DelayCalls holds a call to this host. If so, it runs serve later, unless the host is down.
func (h *Host) serveLate(method string, serve func(context.Context)) bool {
	h.network.mu.Lock()
	delay := h.network.delay
	h.network.mu.Unlock()
	if delay == nil {
		return false
	}
	wait := delay(method)
	if wait == 0 {
		return false
	}
	go func() {
		select {
		case <-h.down:
		case <-time.After(wait):
			ctx, cancel := context.WithTimeout(context.Background(), cluster.DefaultTimeout)
			defer cancel()
			serve(ctx)
		}
	}()
	return true
}

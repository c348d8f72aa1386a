package client

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"floe/transport/resolve"
)

// withoutOwn removes the addresses that lead to this node's listeners, if others remain. An Ice server publishes every
// address of its host by default, and this host may have one of them too, such as that of Docker's bridge.
func (c *Client) withoutOwn(ctx context.Context, addresses []address) []address {
	if len(addresses) < 2 {
		return addresses
	}

	ctx, cancel := context.WithTimeout(ctx, min(c.config.ConnectTimeout, c.config.SendTimeout/4)) // leave time to connect
	defer cancel()
	others := slices.DeleteFunc(slices.Clone(addresses), func(a address) bool { return c.listensAt(ctx, a) })
	if len(others) == 0 {
		return addresses
	}
	return others
}

// listensAt reports whether a connection to a can reach a listener of this node.
func (c *Client) listensAt(ctx context.Context, a address) bool {
	for _, listener := range c.config.Listeners {
		if int32(listener.Port()) != a.port {
			continue
		}
		ips, _ := resolve.IP(ctx, a.host) // the dial reports an unknown name
		if slices.ContainsFunc(ips, func(ip netip.Addr) bool { return c.accepts(listener.Addr().Unmap(), ip.Unmap()) }) {
			return true
		}
	}
	return false
}

// accepts reports whether a socket that is bound to one IP address gets this host's connections to another.
func (c *Client) accepts(bound, to netip.Addr) bool {
	if !bound.IsUnspecified() {
		return bound == to
	}
	if bound.Is4() && to.Is6() {
		return false
	}
	return to.IsLoopback() || c.interfaces.contain(to)
}

// interfacesMaxAge is how long a list of this host's addresses is used. Reading it for each attempt of each link is too
// expensive with many interfaces, but a bridge may be added after the node has started.
const interfacesMaxAge = time.Second

// interfaces caches the addresses of this host's network interfaces.
type interfaces struct {
	list func() ([]net.Addr, error)

	mu        sync.Mutex
	addresses []net.Addr
	expires   time.Time
}

func (i *interfaces) contain(ip netip.Addr) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	if !time.Now().Before(i.expires) {
		i.addresses, _ = i.list() // if this fails, the address counts as another host's
		i.expires = time.Now().Add(interfacesMaxAge)
	}

	return slices.ContainsFunc(i.addresses, func(a net.Addr) bool {
		network, ok := a.(*net.IPNet)
		return ok && network.IP.Equal(ip.AsSlice())
	})
}

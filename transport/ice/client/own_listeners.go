package client

import (
	"context"
	"net"
	"net/netip"
	"slices"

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
		if slices.ContainsFunc(ips, func(ip netip.Addr) bool { return accepts(listener.Addr().Unmap(), ip.Unmap()) }) {
			return true
		}
	}
	return false
}

// accepts reports whether a socket that is bound to one IP address gets this host's connections to another.
func accepts(bound, to netip.Addr) bool {
	if !bound.IsUnspecified() {
		return bound == to
	}
	if bound.Is4() && to.Is6() {
		return false
	}
	return to.IsLoopback() || isInterfaceAddress(to)
}

// isInterfaceAddress reads the interfaces at each call, because a bridge may be added after the node has started.
func isInterfaceAddress(ip netip.Addr) bool {
	all, _ := net.InterfaceAddrs() // if this fails, the address counts as another host's
	return slices.ContainsFunc(all, func(a net.Addr) bool {
		network, ok := a.(*net.IPNet)
		return ok && network.IP.Equal(ip.AsSlice())
	})
}

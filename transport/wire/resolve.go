package wire

import (
	"context"
	"net"
)

// Resolve returns all addresses (ip:port) that a host:port stands for now.
func (c *Client) Resolve(ctx context.Context, address string) ([]string, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	addresses, err := net.DefaultResolver.LookupHost(ctx, host)
	for i, ip := range addresses {
		addresses[i] = net.JoinHostPort(ip, port)
	}
	return addresses, err
}

// Redial makes the next call to an address open a new connection, and so look
// its name up again. Calls in flight finish on the old one.
func (c *Client) Redial(address string) {
	if c.bulk != nil {
		c.bulk.Redial(address)
	}
	c.mu.Lock()
	cc := c.pool[address]
	c.mu.Unlock()
	if cc == nil {
		return
	}
	select {
	case <-cc.ready:
		if cc.dialErr == nil && cc.retire() != nil {
			cc.end(errRetired)
		}
	default: // it is being opened now
	}
}

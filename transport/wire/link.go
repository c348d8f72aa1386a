package wire

import (
	"errors"
	"net"
)

// errLinkWithoutTLS means that this side has no TLS, which link connections require.
var errLinkWithoutTLS = errors.New("link connections require TLS")

// LinkListener returns the listener for link connections, over which other clusters send events. A port without TLS
// accepts only relayed ones. Closing the listener permanently refuses them; the rest of the port keeps running.
func (p *Port) LinkListener() net.Listener { return p.links }

// OpenLink performs the TLS handshake and exchanges preambles on tcp, a new connection to the peer port at address. It
// returns the encrypted byte stream. The caller sets the deadline, and closes tcp in any case.
func (c *Client) OpenLink(tcp net.Conn, address string) (net.Conn, error) {
	if c.opts.WrapDialled == nil {
		return nil, errLinkWithoutTLS
	}
	nc := c.opts.WrapDialled(tcp, address)
	if err := greet(nc, kindLink); err != nil {
		return nil, addCloseHint(err, true)
	}
	return nc, nil
}

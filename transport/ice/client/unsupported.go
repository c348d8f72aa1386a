package client

import (
	"errors"
	"fmt"
	"slices"

	"floe/transport/ice/proto"
)

// unsupportedError marks a failure that is due to this node or its locator, and says nothing about the peer.
type unsupportedError struct{ error }

func (u unsupportedError) Unwrap() error { return u.error }

var (
	errNoTLS     = unsupportedError{errors.New("ssl: no certificates configured")}
	errNoLocator = fmt.Errorf("%w: the proxy has none, and no locator is configured", ErrNoEndpoint)
	errTransport = unsupportedError{fmt.Errorf("%w: floe does not have its transport", ErrNoEndpoint)}
)

// Lacks returns what the client lacks to send to p, or nil. It does not use the network.
func (c *Client) Lacks(p *proto.Proxy) error {
	if len(p.Endpoints) == 0 && !c.hasLocator() {
		return errNoLocator
	}
	list, err := c.config.Selection.usable(p)
	if errors.Is(err, errTransport) {
		return errTransport
	}
	needsTLS := len(list) > 0 && !slices.ContainsFunc(list, func(a address) bool { return !a.secure() })
	if needsTLS && c.config.TLS == nil && c.config.TLSFor == nil {
		return errNoTLS
	}
	return nil
}

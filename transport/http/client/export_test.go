package client

import (
	"context"
	"net"
	"net/http"
)

// SetLimits sets the maximum sizes in bytes of a response and of a stream line, and returns the previous values.
func (c *Client) SetLimits(answer, line int) (wasAnswer, wasLine int) {
	wasAnswer, wasLine = c.answerLimit, c.lineLimit
	c.answerLimit, c.lineLimit = answer, line
	return wasAnswer, wasLine
}

// SetDial replaces the function with which the client opens connections.
func (c *Client) SetDial(dial func(ctx context.Context, network, address string) (net.Conn, error)) {
	c.http.Transport.(*http.Transport).DialContext = dial
}

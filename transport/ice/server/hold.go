package server

import (
	"context"
	"errors"
	"os"
	"time"

	"floe/transport/ice/proto"
)

// hold waits for Config.Hold, and reports whether the connection is to be served.
func (c *conn) hold(ctx context.Context) bool {
	if c.config.Hold == nil {
		return true
	}
	c.held.Store(true)
	if !c.config.Hold(ctx) {
		return false
	}
	c.held.Store(false)
	return true
}

// turnAway closes a held connection without executing its requests. The client retries the twoway requests elsewhere.
// The oneway requests are lost, so turnAway counts them.
func (c *conn) turnAway() {
	_ = c.write(proto.AppendClose(nil)) // a client that has gone may have left requests behind
	dropped := 0
	count := func() {
		if c.request.Oneway() {
			dropped++
		}
	}
	for end := time.Now().Add(c.config.CloseTimeout); time.Now().Before(end); {
		c.stream.SetReadDeadline(end)
		err := c.in.read(c.stream)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			continue // a drain or shutdown may have interrupted the read
		}
		if err != nil || c.handleLate(count) != nil {
			break
		}
	}
	if dropped == 0 {
		return
	}
	c.config.Log.Warn("dropped oneway events that waited for the node's start", "peer", c.peer, "events", dropped)
	if c.config.HeldDropped != nil {
		c.config.HeldDropped(dropped)
	}
}

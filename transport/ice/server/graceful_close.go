package server

import (
	"context"
	"time"

	"floe/transport/ice/proto"
)

// closeGracefully follows Ice's close sequence: it completes the requests in flight, sends CloseConnection, and waits
// for the client to close.
func (c *conn) closeGracefully(ctx context.Context) {
	c.close() // waits until the first call has interrupted the reader
	c.tasks.Wait()
	if err := c.write(proto.AppendClose(nil)); err != nil {
		return
	}
	// Events may still be in transit, which can take long on a slow network.
	for end := time.Now().Add(max(c.config.FrameTimeout, c.config.CloseTimeout)); ; {
		deadline := time.Now().Add(c.config.CloseTimeout)
		if c.partway() || deadline.After(end) {
			deadline = end
		}
		c.stream.SetReadDeadline(deadline)
		c.refreshed = false
		if err := c.in.read(c.stream); err != nil {
			return
		}
		if err := c.handleLate(func() { c.dispatchLate(ctx) }); err != nil {
			return
		}
		if err := c.flush(); err != nil {
			return
		}
	}
}

// handleLate parses the requests that the client sent before it read CloseConnection. It calls each with c.request set.
func (c *conn) handleLate(each func()) error {
	for {
		h, body, err := c.in.next(c.config.MessageSizeMax)
		if err != nil || body == nil {
			return err
		}
		if err := c.handleLateMessage(h, body, each); err != nil {
			return err
		}
	}
}

func (c *conn) handleLateMessage(h proto.Header, body []byte, each func()) error {
	body, err := decompress(h, body, c.config.MessageSizeMax)
	if err != nil {
		return err
	}
	r := &c.request.Request
	switch h.Type {
	case proto.MessageRequest:
		if err := proto.ParseRequest(body, r); err != nil {
			return err
		}
		each()
	case proto.MessageBatchRequest:
		b, err := proto.ParseBatch(body)
		if err != nil {
			return err
		}
		for b.Next(r) {
			each()
		}
		return b.Err()
	}
	return nil
}

// dispatchLate drops a twoway request, because the client retries it elsewhere. Clients never resend oneway requests
// (Ice 3.7, ConnectionI::finish), so those that can run inline are executed, and no event that reached this server is lost.
func (c *conn) dispatchLate(ctx context.Context) {
	if !c.request.Oneway() {
		return
	}
	if s := c.locate(ctx); s != nil && s.Inline(&c.request) {
		c.listener.server.execute(ctx, s, &c.request, nil)
	}
}

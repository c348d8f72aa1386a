package server

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"floe/transport/ice/proto"
)

// flushAt is the number of bytes of buffered replies that triggers a write.
const flushAt = 64 << 10

// message handles one message. An error closes the connection.
func (c *conn) message(ctx context.Context, h proto.Header, body []byte) error {
	switch h.Type {
	case proto.MessageCloseConnection:
		return errClosed
	case proto.MessageRequest, proto.MessageBatchRequest:
	default: // a heartbeat or an unsolicited reply
		return nil
	}
	body, err := decompress(h, body, c.config.MessageSizeMax)
	if err != nil {
		return err
	}
	if h.Type == proto.MessageBatchRequest {
		return c.batch(ctx, body)
	}
	return c.single(ctx, body)
}

// decompress returns the uncompressed body of a message.
func decompress(h proto.Header, body []byte, max int) ([]byte, error) {
	if !h.Compressed() {
		return body, nil
	}
	return proto.Decompress(body, max)
}

// single runs one request, inline or in a new goroutine.
func (c *conn) single(ctx context.Context, body []byte) error {
	r := &c.request
	if err := proto.ParseRequest(body, &r.Request); err != nil && !errors.Is(err, proto.ErrEncapsulation) {
		return err
	}
	s := c.locate(ctx)
	if s == nil {
		if reason := c.outdated(); reason != nil {
			c.failOver(reason)
			return nil
		}
	} else if !s.Inline(r) {
		return c.spawn(ctx, s, body)
	}
	c.dispatch(ctx, s)
	if len(c.replies) > flushAt {
		return c.flush()
	}
	return nil
}

// batch runs the requests of a batch in order, even if some fail. After BatchTimeout, requests that would block fail.
func (c *conn) batch(ctx context.Context, body []byte) error {
	ctx, cancel := context.WithTimeout(ctx, c.config.BatchTimeout)
	defer cancel()
	b, err := proto.ParseBatch(body)
	if err != nil {
		return err
	}
	for b.Next(&c.request.Request) {
		c.dispatch(ctx, c.locate(ctx))
	}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		c.listener.gate.Warn("a request batch timed out; its remaining requests fail",
			"peer", c.peer, "reason", fmt.Errorf("more than %v", c.config.BatchTimeout))
	}
	return b.Err()
}

// dispatch runs the current request and buffers its reply. s is nil if the object does not exist.
func (c *conn) dispatch(ctx context.Context, s Servant) {
	before := len(c.replies)
	c.replies = c.listener.server.execute(ctx, s, &c.request, c.replies)
	if reason := c.request.failOver; reason != nil {
		c.request.failOver = nil
		if retries := c.redirect(reason); retries {
			c.replies = c.replies[:before]
		}
	}
}

// execute runs r and appends its reply, unless r is oneway. to is nil if the object does not exist.
func (s *Server) execute(ctx context.Context, to Servant, r *Request, dst []byte) []byte {
	before := len(dst)
	switch err := s.authorize(to, r); {
	case to == nil && r.Oneway() && s.config.Missing != nil:
		s.config.Missing(r)
	case to == nil:
		dst = proto.AppendNotExist(dst, proto.StatusObjectNotExist, &r.Request)
	case err != nil:
		dst = AppendError(dst, r, err)
	default:
		dst = to.Dispatch(ctx, r, dst)
	}
	if r.Oneway() {
		return dst[:before]
	}
	return dst
}

// authorize returns the error from Config.Allow, if any.
func (s *Server) authorize(to Servant, r *Request) error {
	if to == nil || s.config.Allow == nil {
		return nil
	}
	return s.config.Allow(r, to)
}

// locate returns the servant for the current request, or nil. One Refresh covers all requests from the same read,
// because they had all arrived before it began.
func (c *conn) locate(ctx context.Context) Servant {
	id := c.request.Identity
	if s := c.servants.find(id); s != nil {
		c.events++
		return s
	}
	objects := c.config.Objects
	s := objects.Locate(id)
	if s == nil && !c.refreshed {
		c.flush()
		if objects.Refresh(ctx, id) {
			c.refreshed = true
			s = objects.Locate(id)
		}
	}
	if lasting, ok := s.(Lasting); ok {
		c.events++
		c.servants.add(id, lasting)
	}
	return s
}

// spawn runs a blocking request in a goroutine, on a copy of its bytes. At the concurrency limit it waits, which
// applies backpressure to the client.
func (c *conn) spawn(ctx context.Context, s Servant, body []byte) error {
	if err := c.flush(); err != nil {
		return err
	}
	if err := acquire(ctx, c.slots); err != nil {
		return err
	}
	if err := acquire(ctx, c.listener.server.slots); err != nil {
		<-c.slots
		return err
	}
	body, who := bytes.Clone(body), c.request.client
	c.tasks.Go(func() {
		defer func() { <-c.slots; <-c.listener.server.slots }()
		defer c.recoverPanic()
		r := Request{peer: c.peer, client: who}
		proto.ParseRequest(body, &r.Request) // cannot fail in a new way: single has parsed it
		if reply := c.listener.server.execute(ctx, s, &r, nil); r.failOver != nil {
			c.failOver(r.failOver)
		} else if len(reply) > 0 {
			c.write(reply)
		}
	})
	return nil
}

func acquire(ctx context.Context, slots chan struct{}) error {
	select {
	case slots <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

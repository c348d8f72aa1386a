package client

import (
	"bufio"
	"fmt"
	"io"

	"floe/transport/delivery"
	"floe/transport/ice/proto"
	"floe/transport/internal/monotime"
)

// read dispatches replies until the connection closes.
func (c *conn) read() {
	r := bufio.NewReaderSize(c.nc, 2<<10)
	var burst delivery.Burst
	for {
		if r.Buffered() < proto.HeaderSize { // the next read may block
			burst.Flush()
		}
		if err := c.readMessage(r, &burst); err != nil {
			c.fail(err)
			return
		}
	}
}

// readMessage reads and handles one message.
func (c *conn) readMessage(r *bufio.Reader, b *delivery.Burst) error {
	head, err := r.Peek(proto.HeaderSize)
	if err != nil {
		return err
	}
	h, err := proto.ParseHeader(head, max(c.limit, proto.DefaultMaxSize))
	if err != nil {
		return err
	}
	r.Discard(proto.HeaderSize)
	c.lastRead.Store(monotime.Now())
	body := make([]byte, h.Size-proto.HeaderSize)
	if _, err := io.ReadFull(r, body); err != nil {
		return err
	}
	return c.handle(h, body, b)
}

func (c *conn) handle(h proto.Header, body []byte, b *delivery.Burst) error {
	switch h.Type {
	case proto.MessageReply:
		return c.handleReply(h, body, b)
	case proto.MessageCloseConnection:
		return errPeerClosed
	}
	return nil // ignore heartbeats, and requests: the client serves no objects
}

func (c *conn) handleReply(h proto.Header, body []byte, b *delivery.Burst) error {
	if h.Compressed() {
		plain, err := proto.Decompress(body, proto.DefaultMaxSize)
		if err != nil {
			return err
		}
		body = plain
	}
	var r proto.Reply
	if err := proto.ParseReply(body, &r); err != nil {
		if r.ID == 0 {
			return fmt.Errorf("from %s: %w", c.address.hostPort(), err)
		}
		// The stream is intact, so only this request fails.
		r = proto.Reply{ID: r.ID, Status: proto.StatusUnknownLocalException, Text: err.Error()}
	}
	c.lastUse.Store(c.lastRead.Load())
	if s := c.takeAnswered(r.ID); s != nil {
		s.reply(r, b)
	}
	return nil
}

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
	var body []byte
	var burst delivery.Burst
	for {
		if r.Buffered() < proto.HeaderSize { // the next read may block
			burst.Flush()
		}
		var err error
		if body, err = c.readMessage(r, body, &burst); err != nil {
			c.fail(err)
			return
		}
	}
}

// readMessage reads and handles one message. It reuses buf if possible.
func (c *conn) readMessage(r *bufio.Reader, buf []byte, b *delivery.Burst) ([]byte, error) {
	head, err := r.Peek(proto.HeaderSize)
	if err != nil {
		return nil, err
	}
	h, err := proto.ParseHeader(head, max(c.limit, proto.DefaultMaxSize))
	if err != nil {
		return nil, err
	}
	r.Discard(proto.HeaderSize)
	c.lastRead.Store(monotime.Now())
	buf, err = readBody(r, buf, h.Size-proto.HeaderSize)
	if err != nil {
		return nil, err
	}
	return buf, c.handle(h, buf, b)
}

// keepBody is the largest read buffer that is reused.
const keepBody = 16 << 10

func readBody(r io.Reader, buf []byte, n int) ([]byte, error) {
	if cap(buf) < n || cap(buf) > keepBody {
		buf = make([]byte, n)
	}
	buf = buf[:n]
	_, err := io.ReadFull(r, buf)
	return buf, err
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
	if s := c.takePending(r.ID); s != nil {
		s.reply(r, b)
	}
	return nil
}

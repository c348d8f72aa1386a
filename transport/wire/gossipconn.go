package wire

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/hashicorp/go-msgpack/v2/codec"
)

// Limits on the sizes that a gossip stream may announce. Without them, memberlist would allocate space for up to a
// million nodes and 20 MiB of state before reading any of it, on each of 127 concurrent connections.
const (
	gossipNodesMax = 4096
	gossipStateMax = 256 << 10
	gossipHeadMax  = 128 // size of the push/pull header in bytes
)

// The first bytes with which a stream can begin: message types and the label marker from memberlist's net.go.
const (
	gossipPing      = 0
	gossipPushPull  = 6
	gossipEncrypted = 10
	gossipLabelled  = 244
)

var errGossip = errors.New("bad gossip")

// gossipConn is an accepted gossip connection. Its first Read checks the stream's header, and fails if that announces
// more than the limits allow.
type gossipConn struct {
	*conn
	onBadInput func(error)
	once       sync.Once
	err        error
	seen       bytes.Buffer // bytes consumed by the check that Read has not yet returned
}

// Read implements net.Conn.
func (c *gossipConn) Read(b []byte) (int, error) {
	c.once.Do(func() {
		c.err = checkGossip(io.TeeReader(io.LimitReader(c.conn, 2+255+1+gossipHeadMax), &c.seen))
		if errors.Is(c.err, errGossip) {
			c.onBadInput(c.err)
		}
	})
	if c.err != nil {
		return 0, c.err
	}
	if c.seen.Len() > 0 {
		return c.seen.Read(b)
	}
	return c.conn.Read(b)
}

// checkGossip validates the start of a stream: an optional label, the message type, and the push/pull header. Encrypted
// streams cannot be inspected here, and are left to memberlist to authenticate.
func checkGossip(r io.Reader) error {
	kind, err := readGossipType(r)
	if err != nil {
		return err
	}
	switch kind {
	case gossipPing, gossipEncrypted:
		return nil
	case gossipPushPull:
		return checkPushPull(r)
	}
	// floe sends no other types, and does not use compression.
	return fmt.Errorf("%w: a stream of type %d", errGossip, kind)
}

func readGossipType(r io.Reader) (byte, error) {
	var b [255]byte
	if _, err := io.ReadFull(r, b[:1]); err != nil || b[0] != gossipLabelled {
		return b[0], err
	}
	if _, err := io.ReadFull(r, b[:1]); err != nil {
		return 0, err
	}
	if _, err := io.ReadFull(r, b[:b[0]]); err != nil {
		return 0, err
	}
	_, err := io.ReadFull(r, b[:1])
	return b[0], err
}

func checkPushPull(r io.Reader) error {
	var head struct{ Nodes, UserStateLen int }
	if err := codec.NewDecoder(r, &codec.MsgpackHandle{}).Decode(&head); err != nil {
		return fmt.Errorf("%w: header of a state: %w", errGossip, err)
	}
	if head.Nodes < 0 || head.Nodes > gossipNodesMax || head.UserStateLen < 0 || head.UserStateLen > gossipStateMax {
		return fmt.Errorf("%w: a state of %d nodes and %d bytes, the limits are %d and %d",
			errGossip, head.Nodes, head.UserStateLen, gossipNodesMax, gossipStateMax)
	}
	return nil
}

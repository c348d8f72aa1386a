package server

import (
	"bytes"
	"context"
	"errors"
	"os"
	"sync/atomic"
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

const (
	// keptBytesMax limits the messages that a server keeps for the connections that it has turned away.
	keptBytesMax = 64 << 20
	// keptOverhead is the memory that a kept message needs besides its body.
	keptOverhead = 64
)

// keptMessage is a message with oneway requests that wait for Config.AwaitStart.
type keptMessage struct {
	header proto.Header
	body   []byte
}

// keptEvents holds the oneway requests of one connection.
type keptEvents struct {
	serverBytes *atomic.Int64 // shared by all connections
	messages    []keptMessage
	bytes       int64
	events      int
	dropped     int
}

// add copies a message, or counts its events as dropped if there is no room.
func (k *keptEvents) add(h proto.Header, body []byte, events int) {
	size := int64(len(body) + keptOverhead)
	if k.serverBytes.Add(size) > keptBytesMax {
		k.serverBytes.Add(-size)
		k.dropped += events
		return
	}
	k.messages = append(k.messages, keptMessage{h, bytes.Clone(body)})
	k.bytes += size
	k.events += events
}

func (k *keptEvents) release() { k.serverBytes.Add(-k.bytes) }

// turnAway closes a held connection. The client retries its twoway requests elsewhere. It never repeats oneway requests,
// so turnAway keeps them, and executes them if the node starts.
func (c *conn) turnAway(ctx context.Context) {
	kept := keptEvents{serverBytes: &c.listener.server.keptBytes}
	defer kept.release()
	c.ready.Store(false)
	_ = c.write(proto.AppendClose(nil)) // a client that has gone may have left requests behind
	c.readRemaining(&kept)
	c.socket.Close()
	c.reportDropped(kept.dropped)
	if kept.events == 0 {
		return
	}
	c.config.Log.Warn("oneway events of a closed connection wait for the node's start", "peer", c.peer, "events", kept.events)
	if c.config.AwaitStart == nil || !c.config.AwaitStart(ctx, kept.events) {
		c.reportDropped(kept.events)
		return
	}
	for _, m := range kept.messages {
		_ = c.handleLateMessage(m.header, m.body, func() { c.dispatchLate(ctx) }) // keepBuffered has seen any error
		_ = c.flush()                                                             // there are no replies to write
	}
}

// readRemaining reads until the client closes the connection, for at most CloseTimeout.
func (c *conn) readRemaining(kept *keptEvents) {
	for end := time.Now().Add(c.config.CloseTimeout); time.Now().Before(end); {
		c.stream.SetReadDeadline(end)
		err := c.in.read(c.stream)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			continue // a drain or shutdown may have interrupted the read
		}
		if err != nil || c.keepBuffered(kept) != nil {
			return
		}
	}
}

// keepBuffered consumes the complete messages that have been read, and keeps those with oneway requests.
func (c *conn) keepBuffered(kept *keptEvents) error {
	for {
		h, body, err := c.in.next(c.config.MessageSizeMax)
		if err != nil || body == nil {
			return err
		}
		events := 0
		err = c.handleLateMessage(h, body, func() {
			if c.request.Oneway() {
				events++
			}
		})
		if events > 0 {
			kept.add(h, body, events)
		}
		if err != nil {
			return err
		}
	}
}

func (c *conn) reportDropped(events int) {
	if events == 0 {
		return
	}
	c.config.Log.Warn("dropped oneway events that waited for the node's start", "peer", c.peer, "events", events)
	if c.config.HeldDropped != nil {
		c.config.HeldDropped(events)
	}
}

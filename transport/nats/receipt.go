package nats

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"floe/transport/delivery"
	"floe/transport/internal/diskfault"
	"floe/transport/native"
)

// receipt is the response to a request on a topic whose policy has receipts. It is sent once the event is on disk.
type receipt struct{ subject, reply []byte }

// publishForReceipt publishes a request that the node answers itself. "No responders" means that no subscriber gets it, so
// the client can repeat it safely.
func (c *conn) publishForReceipt(subject []byte, m *native.Msg) {
	c.acknowledge()
	c.accepted++
	stored := c.client.Store(subject, m)
	if refusal := c.client.Refusal(); errors.Is(refusal, delivery.ErrNotKept) {
		c.client.Answer(m.Reply, native.ErrorMsg(refusal, jetStreamError(refusal)))
		return
	}
	if !stored {
		c.sendNoResponders(subject, m.Reply)
		c.diskRefused = c.diskRefused || diskfault.Is(c.client.Refusal())
		return
	}
	c.usedDurable, c.unconfirmed = true, true
	c.receiptsDue = append(c.receiptsDue, receipt{subject, m.Reply})
}

// moveAfter is the age from which a connection is closed for a bad disk. It limits the reconnects of a client that
// comes back.
const moveAfter = 10 * time.Second

// movePublisher closes the connection after the disk has refused one of its requests, if another node has room. A
// subscriber or a worker stays, because it would lose the events that free the space.
func (c *conn) movePublisher() {
	s := c.server
	if time.Since(c.Info().Since) < moveAfter || !c.client.AwaitsOnlyReplies() || len(s.connectURLs(c.listener, s.config.Cluster.View())) == 0 {
		return
	}
	if s.config.RoomElsewhere == nil || !s.config.RoomElsewhere(context.Background()) {
		return
	}
	c.listener.gate.Warn("the disk refuses durable events, so a publisher is sent to another node", "peer", c.tcp.RemoteAddr())
	c.finish("", s.config.SendTimeout)
}

func (c *conn) sendReceipts(receipts []receipt) {
	var payload []byte
	for i, r := range receipts {
		if i == 0 || !bytes.Equal(r.subject, receipts[i-1].subject) {
			payload = receiptPayload(r.subject)
		}
		c.client.Answer(r.reply, native.Msg{Data: payload})
	}
}

// receiptPayload has the form of JetStream's acknowledgement. The sequence number is 0, because a topic has none.
func receiptPayload(subject []byte) []byte {
	name, _ := json.Marshal(string(subject)) // a string cannot fail
	return slices.Concat([]byte(`{"stream":`), name, []byte(`,"seq":0}`))
}

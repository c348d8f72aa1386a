package nats

import (
	"bytes"
	"encoding/json"
	"slices"

	"floe/transport/native"
)

// receipt is the response to a request on a topic whose policy has receipts. It is sent once the event is on disk.
type receipt struct{ subject, reply []byte }

// publishForReceipt publishes a request that the node answers itself. "No responders" means that no subscriber gets it, so
// the client can repeat it safely, and the connection stays.
func (c *conn) publishForReceipt(subject []byte, m *native.Msg) {
	c.acknowledge()
	c.accepted++
	if !c.client.Store(subject, m) {
		c.sendNoResponders(subject, m.Reply)
		return
	}
	c.usedDurable, c.unconfirmed = true, true
	c.receiptsDue = append(c.receiptsDue, receipt{subject, m.Reply})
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

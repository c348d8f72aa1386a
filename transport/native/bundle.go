package native

import (
	"encoding/binary"

	"floe/transport/delivery"
)

// Msg is an event in the form that NATS clients send and receive.
type Msg struct {
	// Reply is the reply subject. It may be empty.
	Reply []byte
	// Data is the header block, of Header bytes, followed by the payload.
	Data   []byte
	Header int
}

// envelope holds the fields that all messages of a bundle share. DESIGN.md has the format.
type envelope struct {
	subject []byte
	// group is the queue group that a bundle sent to another node is for. If it is empty, the bundle is for all
	// subscriptions without a group.
	group []byte
	// hops is the number of times that the messages were forwarded between nodes.
	hops byte
}

const (
	envelopeHead = 5
	msgHead      = 10
)

func (m *Msg) size() int { return msgHead + len(m.Reply) + len(m.Data) }

// bundle copies messages into a bundle, which the caller must release.
func (e envelope) bundle(msgs []Msg) *delivery.Event {
	ev := delivery.BorrowBundle(len(msgs), e.bundleSize(msgs))
	ev.Tail = e.appendBundle(ev.Tail, msgs)
	return ev
}

func (e *envelope) bundleSize(msgs []Msg) int {
	size := envelopeHead + len(e.subject) + len(e.group)
	for i := range msgs {
		size += msgs[i].size()
	}
	return size
}

func (e *envelope) appendBundle(b []byte, msgs []Msg) []byte {
	b = binary.BigEndian.AppendUint16(b, uint16(len(e.subject)))
	b = binary.BigEndian.AppendUint16(b, uint16(len(e.group)))
	b = append(append(append(b, e.hops), e.subject...), e.group...)
	for i := range msgs {
		m := &msgs[i]
		b = binary.BigEndian.AppendUint16(b, uint16(len(m.Reply)))
		b = binary.BigEndian.AppendUint32(b, uint32(m.Header))
		b = binary.BigEndian.AppendUint32(b, uint32(len(m.Data)))
		if len(m.Reply) > 0 {
			b = append(b, m.Reply...)
		}
		b = append(b, m.Data...)
	}
	return b
}

// openBundle splits a bundle into its envelope and its encoded messages.
func openBundle(b []byte) (e envelope, msgs []byte, ok bool) {
	if len(b) < envelopeHead {
		return e, nil, false
	}
	group := envelopeHead + int(binary.BigEndian.Uint16(b))
	end := group + int(binary.BigEndian.Uint16(b[2:]))
	if end > len(b) {
		return e, nil, false
	}
	return envelope{b[envelopeHead:group], b[group:end], b[4]}, b[end:], true
}

// Delivery is a sequence of messages for one subscription.
type Delivery struct {
	// ID is the client's name for the subscription.
	ID string
	// JSON is set if the client wants the messages converted. They are as they were published.
	JSON    bool
	Subject []byte
	msgs    []byte
	read    int
	// guard, if set, gives reply subjects the form on which the client may answer.
	guard *guard
}

// Next decodes the next message into m, and reports whether there was one.
func (d *Delivery) Next(m *Msg) bool {
	b := d.msgs[d.read:]
	if len(b) < msgHead {
		return false
	}
	data := msgHead + int(binary.BigEndian.Uint16(b))
	header, size := binary.BigEndian.Uint32(b[2:]), binary.BigEndian.Uint32(b[6:])
	if header > size || int64(size) > int64(len(b)-data) {
		return false
	}
	end := data + int(size)
	m.Reply, m.Data, m.Header = b[msgHead:data], b[data:end], int(header)
	d.read += end
	if data > msgHead && d.guard != nil {
		m.Reply = d.guard.answerable(m.Reply)
	}
	return true
}

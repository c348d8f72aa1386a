package server

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"unicode/utf8"

	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
	"floe/transport/native"
	rmr "floe/transport/rmr/proto"
	"floe/transport/rmr/relay"
)

// bridge converts between events and RMR messages. An event on a link to a message type is sent as a message, and a
// message routed to a topic is published as an event. Its fields are set before traffic starts.
type bridge struct {
	// send is Relay.Send.
	send func(*rmr.Message) error
	// deliver is Hub.DeliverMessage.
	deliver func(topic string, ev *delivery.Event) error
	// limit is the maximum size of an event, in bytes.
	limit int
}

// The keys in an event's context that carry the header fields of an RMR message.
const (
	contextMType  = "mtype"
	contextSubID  = "subid"
	contextMEID   = "meid"
	contextSource = "source"
)

// sendAsMessage implements delivery.Config.Messages.
func (b *bridge) sendAsMessage(to topics.Messages, ev *delivery.Event) error {
	parts := ev.Parts()
	meid, _ := parts.Context.Lookup(contextMEID)
	switch {
	case b.send == nil:
		return &delivery.Unsent{Reason: delivery.Refused, Text: "this node sends no messages"}
	case len(meid) > rmr.MaxMEID:
		text := fmt.Sprintf("MEID of %d bytes: a message carries at most %d", len(meid), rmr.MaxMEID)
		return &delivery.Unsent{Reason: delivery.BadMEID, Text: text}
	case bytes.IndexByte(meid, 0) >= 0:
		return &delivery.Unsent{Reason: delivery.BadMEID, Text: fmt.Sprintf("MEID %q must not contain a zero byte", meid)}
	}
	err := b.send(&rmr.Message{Type: to.MType, SubID: to.SubID, MEID: meid, Payload: messagePayload(&parts)})
	if full, ok := errors.AsType[*relay.NoRoom](err); ok {
		return &delivery.NoRoom{Freed: full.Freed}
	}
	if _, large := errors.AsType[*rmr.SizeError](err); large {
		return &delivery.Unsent{Reason: delivery.TooLarge, Text: err.Error()}
	}
	if errors.Is(err, relay.ErrStopped) {
		return delivery.ErrMessagesStopped
	}
	return err
}

// messagePayload returns the RMR payload for an event. For the operation that floe pub and converted messages use, that
// is the single byte-sequence parameter. For any other, it is all Ice-encoded parameters without their encapsulation
// header.
func messagePayload(ev *proto.Event) []byte {
	d, err := proto.OpenEncapsulation(ev.Encaps)
	if err != nil {
		return ev.Encaps[min(len(ev.Encaps), encapsHead):] // an encoding that floe does not know
	}
	parameters := d
	if string(ev.Operation) == native.DefaultOperation {
		if payload := d.Bytes(); d.Err() == nil && d.Left() == 0 {
			return payload
		}
	}
	return parameters.Next(parameters.Left())
}

// encapsHead is the length of an encapsulation's size and version, in bytes.
const encapsHead = 6

// arrive implements relay.Config.Publish. It does not keep m.
func (b *bridge) arrive(topic string, m *rmr.Message) (relay.Reason, bool) {
	if len(m.Payload) > b.limit {
		return relay.TooLarge, false
	}
	return relay.NoTopic, b.deliver(topic, eventOf(m)) == nil
}

// eventOf converts a message to an event. The event's cost is 0, which does not matter since it crosses no link.
func eventOf(m *rmr.Message) *delivery.Event {
	tail := make([]byte, 0, len(m.Payload)+len(m.MEID)+len(m.Src)+128)
	tail = proto.AppendString(tail, native.DefaultOperation)
	tail = append(tail, proto.ModeNormal)
	tail = proto.AppendSize(tail, 4) // the context, sorted by key
	tail = appendEntry(tail, contextMEID, validText(m.MEID))
	tail = appendEntry(tail, contextMType, strconv.AppendInt(nil, int64(m.Type), 10))
	tail = appendEntry(tail, contextSource, validText(m.Src))
	tail = appendEntry(tail, contextSubID, strconv.AppendInt(nil, int64(m.SubID), 10))
	ev := &delivery.Event{Tail: native.AppendPayload(tail, m.Payload)}
	return ev.MarkForeign()
}

func appendEntry(dst []byte, key string, value []byte) []byte {
	return proto.AppendString(proto.AppendString(dst, key), value)
}

// validText replaces invalid UTF-8, which RMR allows in its header fields.
func validText(b []byte) []byte {
	if utf8.Valid(b) {
		return b
	}
	return bytes.ToValidUTF8(b, []byte("\uFFFD"))
}

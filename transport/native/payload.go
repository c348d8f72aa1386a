package native

import (
	"bytes"
	"cmp"
	"fmt"
	"unicode/utf8"

	"floe/transport/delivery"
	"floe/transport/ice/proto"
	"floe/transport/latest"
)

// DefaultOperation is the operation of an event whose publisher does not specify one.
const DefaultOperation = "message"

// Message is one event to be published.
type Message struct {
	// Operation is the Ice operation name. The default is DefaultOperation.
	Operation string
	// Context is the Ice request context. Its entry "cost" is the event's cost.
	Context map[string]string
	// Data is the payload. It is encoded as one sequence<byte>, which Ice can also decode as a string.
	Data []byte
	// Text declares that Data is a string, which must be valid UTF-8.
	Text bool
	// Encapsulation declares that Data is a complete Ice encapsulation, which is sent unchanged.
	Encapsulation bool
	// Mode is the Ice operation mode.
	Mode byte
}

// Payload returns an Ice encapsulation (encoding 1.1) that contains only data, as one sequence<byte>.
func Payload(data []byte) []byte {
	return AppendPayload(make([]byte, 0, len(data)+payloadOverhead), data)
}

// payloadOverhead is the most that [Payload] adds to its data.
const payloadOverhead = 11

// AppendPayload appends what [Payload] returns.
func AppendPayload(dst, data []byte) []byte {
	dst, start := proto.BeginEncapsulation(dst, proto.Encoding11)
	return proto.EndEncapsulation(proto.AppendString(dst, data), start)
}

// Data reverses [Payload]. ok is false unless encaps is byte for byte what Payload would produce.
func Data(encaps []byte) (data []byte, ok bool) {
	if proto.EncapsulationVersion(encaps) != proto.Encoding11 {
		return nil, false
	}
	d, err := proto.OpenEncapsulation(encaps)
	if err != nil {
		return nil, false
	}
	data = d.Bytes()
	const head = 6 // the size and version of an encapsulation
	shortest := head + len(proto.AppendSize(make([]byte, 0, 5), len(data))) + len(data)
	ok = d.Err() == nil && d.Left() == 0 && len(encaps) == shortest
	return data, ok
}

// tail encodes m as the tail of an Ice request: operation, mode, context and parameters.
func (m Message) tail() ([]byte, error) {
	if m.Text && !utf8.Valid(m.Data) {
		return nil, fmt.Errorf("the data is not UTF-8 text and cannot be sent as a string")
	}
	if m.Mode > proto.ModeIdempotent {
		return nil, fmt.Errorf("the mode is %d, but must be 0 (normal), 1 (nonmutating) or 2 (idempotent)", m.Mode)
	}
	if m.Encapsulation && !isEncapsulation(m.Data) {
		return nil, fmt.Errorf("the data is not an Ice encapsulation, which starts with its own size and an encoding")
	}

	const headOverhead = 7 // the operation's size, the mode, and an empty context
	operation, context := cmp.Or(m.Operation, DefaultOperation), proto.NewContext(m.Context)
	tail := make([]byte, 0, headOverhead+len(operation)+len(context)+payloadOverhead+len(m.Data))
	tail = proto.AppendTail(tail, operation, m.Mode, context, nil)
	if m.Encapsulation {
		return append(tail, m.Data...), nil
	}
	return AppendPayload(tail, m.Data), nil
}

// Received is an event as delivered to a subscriber.
type Received struct {
	// Topic is the topic's name. For a [Follower], no such topic need exist, and Subject is set too.
	Topic     string
	Subject   string
	Operation string
	Cost      int32
	Context   map[string]string
	// Data is the payload if the event has the form of [Payload], and otherwise the complete encapsulation.
	Data []byte
	// Encapsulation is true if Data is a complete encapsulation.
	Encapsulation bool
	Mode          byte
	// RawContext is the encoded context, if Context is not exact or not UTF-8.
	RawContext []byte
}

// decoder turns the events of one reader into their [Received] form. Consecutive events mostly have the same operation and
// context, which it then shares.
type decoder struct {
	last    Received
	context []byte // the encoding of last.Context
}

// decode returns a result that points into ev, and is valid until the next call.
func (d *decoder) decode(topic string, ev *delivery.Event) *Received {
	parts, r := ev.Parts(), &d.last
	r.Topic = topic
	r.Mode = parts.Mode
	r.Cost = ev.Cost
	if r.Operation != string(parts.Operation) {
		r.Operation = string(parts.Operation)
	}
	if r.Context == nil || !bytes.Equal(d.context, parts.Context) {
		r.setContext(parts.Context)
		d.context = append(d.context[:0], parts.Context...)
	}
	r.setData(parts.Encaps)
	return r
}

func (r *Received) setData(encaps []byte) {
	data, plain := Data(encaps)
	if !plain {
		data = encaps
	}
	r.Data = data
	r.Encapsulation = !plain
}

func (r *Received) setContext(encoded proto.Context) {
	r.Context = map[string]string{}
	r.RawContext = nil
	for k, v := range encoded.All() {
		if _, twice := r.Context[string(k)]; !twice {
			r.Context[string(k)] = string(v)
		}
	}
	delete(r.Context, keyRepeated) // a follower, which gets the message itself, has no such entry either
	if !isUTF8(r.Context) {
		r.RawContext = proto.NewContext(r.Context)
	}
}

// ReceivedValue returns a latest value of a topic as a [Subscriber] gets it.
func ReceivedValue(topic string, v latest.Value) *Received {
	return new(decoder).decode(topic, delivery.EventOf(v))
}

package native

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"
	"net/url"
	"strconv"
	"strings"

	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

// These NATS headers carry the fields of an Ice event other than its context and payload.
const (
	headerOperation     = "Floe-Operation"
	headerMode          = "Floe-Mode"
	headerEncapsulation = "Floe-Encapsulation"
)

func reserved(name string) bool {
	return name == headerOperation || name == headerMode || name == headerEncapsulation
}

// converter translates between events and messages in buffers that it reuses.
type converter struct {
	buf  []byte    // the last message
	last eventHead // of the last event
}

// keptBuffer is the size of the largest buffer that a converter reuses.
const keptBuffer = 64 << 10

func (c *converter) keep(b []byte) {
	if cap(b) <= keptBuffer {
		c.buf = b
	}
}

// eventHead is what a header block contributes to an event. Consecutive messages mostly have the same block.
type eventHead struct {
	block    []byte
	reusable bool // an equal block has the same head

	encoded      []byte // the operation, the mode and the context
	cost         string
	hasCost      bool
	encapsulated bool // the block declares that the payload is an encapsulation
}

// read replaces the head by that of a block, which may be empty. See [converter.eventFor] for t.
func (h *eventHead) read(t *delivery.Topic, block []byte) {
	var fields map[string]string
	var repeats bool
	if len(block) > 0 {
		fields, repeats = parseHeader(block)
	}
	if repeats && t != nil && t.MayReachWorkers() {
		if further := furtherValues(block); further != "" {
			fields[keyRepeated] = further
		}
	}

	operation, mode := cmp.Or(fields[headerOperation], DefaultOperation), proto.ModeNormal
	if text := fields[headerMode]; text == "1" || text == "2" {
		mode = text[0] - '0'
	}
	h.encapsulated = fields[headerEncapsulation] == "true"
	h.cost, h.hasCost = fields["cost"]

	delete(fields, headerOperation)
	delete(fields, headerMode)
	delete(fields, headerEncapsulation)
	h.encoded = proto.AppendTail(h.encoded[:0], operation, mode, proto.NewContext(fields), nil)

	h.block = append(h.block[:0], block...)
	h.reusable = !repeats // what becomes of further values depends on the topic
}

// event converts a message to a pooled event, which the caller must release. It has the first value of each header.
func (c *converter) event(m *Msg) *delivery.Event { return c.eventFor(nil, m) }

// eventFor is like event, and keeps the further values of headers if a worker may get the event from t, which may be nil.
func (c *converter) eventFor(t *delivery.Topic, m *Msg) *delivery.Event {
	head, block, payload := &c.last, m.Data[:m.Header], m.Data[m.Header:]
	if !head.reusable || !bytes.Equal(block, head.block) {
		head.read(t, block)
	}

	ev := delivery.BorrowBundle(0, len(head.encoded)+payloadOverhead+len(payload))
	if head.hasCost {
		ev.SetCost([]byte(head.cost))
	}
	ev.Tail = append(ev.Tail, head.encoded...)
	if head.encapsulated && isEncapsulation(payload) {
		ev.Tail = append(ev.Tail, payload...)
	} else {
		ev.Tail = AppendPayload(ev.Tail, payload)
	}

	if len(block) > keptBuffer {
		*head = eventHead{}
	}
	return ev.MarkForeign()
}

func isEncapsulation(b []byte) bool {
	d := proto.NewDecoder(b, proto.Encoding11)
	d.Encapsulation()
	return d.Err() == nil && d.Left() == 0
}

// parseHeader returns the first value of each header, and whether any has more.
func parseHeader(block []byte) (map[string]string, bool) {
	fields, repeats := map[string]string{}, false
	for name, value := range headersOf(block) {
		if _, repeated := fields[name]; repeated {
			repeats = true
		} else {
			fields[name] = value
		}
	}
	return fields, repeats
}

// headersOf yields the names and values of a header block. It replaces invalid UTF-8, which Ice does not allow.
func headersOf(block []byte) iter.Seq2[string, string] {
	_, lines, _ := bytes.Cut(block, []byte("\n")) // skip the version and status line
	return headerLines(strings.ToValidUTF8(string(lines), "\uFFFD"))
}

func headerLines(lines string) iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) {
		for line := range strings.Lines(lines) {
			if name, value, ok := splitHeader(line); ok && !yield(name, value) {
				return
			}
		}
	}
}

// message converts an event to a message. The result is valid until the next call, and only as long as ev is.
func (c *converter) message(ev *delivery.Event) Msg {
	parts := ev.Parts()
	b, m := appendMessage(c.buf[:0], &parts)
	c.keep(b)
	return m
}

// appendMessage converts an event to a message. A message with headers is appended to dst; any other points into the event.
func appendMessage(dst []byte, parts *proto.Event) ([]byte, Msg) {
	start := len(dst)
	b := append(dst, headerVersion...)
	if string(parts.Operation) != DefaultOperation {
		b = appendValue(append(b, headerOperation...), parts.Operation)
	}
	if parts.Mode != proto.ModeNormal {
		b = appendValue(append(b, headerMode...), []byte(strconv.Itoa(int(parts.Mode))))
	}
	payload, plain := Data(parts.Encaps)
	if !plain {
		b, payload = append(b, headerEncapsulation+": true\r\n"...), parts.Encaps
	}
	b = appendContext(b, parts.Context)
	if len(b) == start+len(headerVersion) {
		return b[:start], Msg{Data: payload}
	}
	b = append(append(b, "\r\n"...), payload...)
	return b, Msg{Data: b[start:], Header: len(b) - start - len(payload)}
}

// appendName appends the key of a context entry, escaped for use as a header name.
func appendName(dst, name []byte) []byte {
	if len(name) == 0 {
		return append(dst, '%')
	}
	for i, c := range name {
		if c <= ' ' || c >= 0x7f || c == ':' || i == 0 && (reserved(string(name)) || string(name) == HeaderError) {
			dst = fmt.Appendf(dst, "%%%02X", c)
		} else {
			dst = append(dst, c)
		}
	}
	return dst
}

// contextKey reverses appendName. It returns a name that appendName cannot have produced unchanged.
func contextKey(name string) string {
	if name == "%" {
		return ""
	}
	if key, err := url.PathUnescape(name); err == nil && string(appendName(nil, []byte(key))) == name {
		return key
	}
	return name
}

// appendValue appends ": ", the escaped value and CRLF. It escapes outer spaces, which clients would trim.
func appendValue(dst, value []byte) []byte {
	dst = append(dst, ": "...)
	for i, c := range value {
		if c < ' ' || c == 0x7f || c == ' ' && (i == 0 || i == len(value)-1) {
			dst = fmt.Appendf(dst, "%%%02X", c)
		} else {
			dst = append(dst, c)
		}
	}
	return append(dst, "\r\n"...)
}

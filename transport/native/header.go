package native

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"
	"net/url"
	"slices"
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

// field is one header of a block.
type field struct{ name, value string }

func byName(a, b field) int { return strings.Compare(a.name, b.name) }

// read replaces the head by that of a block, which may be empty. See [converter.eventFor] for t.
func (h *eventHead) read(t *delivery.Topic, block []byte) {
	fields, repeats := firstValues(make([]field, 0, 8), block)
	if repeats && t != nil && t.MayReachWorkers() {
		if further := furtherValues(block); further != "" {
			fields = slices.DeleteFunc(fields, func(f field) bool { return f.name == keyRepeated })
			fields = append(fields, field{keyRepeated, further})
			slices.SortFunc(fields, byName)
		}
	}

	operation, mode := cmp.Or(fieldValue(fields, headerOperation), DefaultOperation), proto.ModeNormal
	if text := fieldValue(fields, headerMode); text == "1" || text == "2" {
		mode = text[0] - '0'
	}
	h.encapsulated = fieldValue(fields, headerEncapsulation) == "true"
	h.cost = fieldValue(fields, "cost")
	h.hasCost = slices.ContainsFunc(fields, func(f field) bool { return f.name == "cost" })

	fields = slices.DeleteFunc(fields, func(f field) bool { return reserved(f.name) })
	h.encoded = proto.AppendSize(append(proto.AppendString(h.encoded[:0], operation), mode), len(fields))
	for _, f := range fields {
		h.encoded = proto.AppendString(proto.AppendString(h.encoded, f.name), f.value)
	}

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

// firstValues appends the first value of each header to an empty list, sorted by name as in a context. It reports whether any
// header has more.
func firstValues(fields []field, block []byte) (_ []field, repeats bool) {
	for line := range strings.Lines(linesOf(block)) { // ranging over headersOf would move the list to the heap
		if name, value, ok := splitHeader(line); ok {
			fields = append(fields, field{name, value})
		}
	}

	slices.SortStableFunc(fields, byName)
	distinct := slices.CompactFunc(fields, func(a, b field) bool { return a.name == b.name })
	return distinct, len(distinct) < len(fields)
}

// fieldValue returns the value of a header, or "".
func fieldValue(fields []field, name string) string {
	for _, f := range fields {
		if f.name == name {
			return f.value
		}
	}
	return ""
}

// headersOf yields the names and values of a header block.
func headersOf(block []byte) iter.Seq2[string, string] { return headerLines(linesOf(block)) }

// linesOf returns the lines of a header block that have headers. It replaces invalid UTF-8, which Ice does not allow.
func linesOf(block []byte) string {
	_, lines, _ := bytes.Cut(block, []byte("\n")) // skip the version and status line
	return strings.ToValidUTF8(string(lines), "\uFFFD")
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

package native

import (
	"bytes"
	"net/textproto"

	"floe/transport/ice/proto"
)

// This file reads and writes the header block of a message that is converted to or from JSON. The other headers stay as
// they are.

const headerVersion = "NATS/1.0\r\n"

// HeaderError has the reason why a message could not be converted.
const HeaderError = "Floe-Error"

// Call is a message as the call of an Ice operation. It points into the message.
type Call struct {
	// Operation is empty if the message names none.
	Operation []byte
	Payload   []byte
	// Failed is set if the message has [HeaderError].
	Failed bool

	lines        []byte // the header lines
	encapsulated bool
}

// Call reads the message as [converter.eventFor] does: the first value of a header counts.
func (m *Msg) Call() Call {
	c := Call{Payload: m.Data[m.Header:]}
	_, c.lines, _ = bytes.Cut(m.Data[:m.Header], []byte("\n")) // skip the version and status line

	var sawOperation, sawEncapsulation bool
	for line := range bytes.Lines(c.lines) {
		if value, ok := valueOf(line, headerOperation); ok && !sawOperation {
			c.Operation = value
			sawOperation = true
		} else if value, ok := valueOf(line, headerEncapsulation); ok && !sawEncapsulation {
			c.encapsulated = string(value) == "true"
			sawEncapsulation = true
		} else if hasName(line, HeaderError) {
			c.Failed = true
		}
	}
	return c
}

func hasName(line []byte, name string) bool {
	return len(line) > len(name) && line[len(name)] == ':' && string(line[:len(name)]) == name
}

func valueOf(line []byte, name string) (value []byte, found bool) {
	if !hasName(line, name) {
		return nil, false
	}
	return textproto.TrimBytes(line[len(name)+1:]), true
}

// Event returns the operation and the parameters that an Ice subscriber gets.
func (c *Call) Event() (operation, encaps []byte) {
	operation, encaps = c.Operation, c.Payload
	if len(operation) == 0 {
		operation = []byte(DefaultOperation)
	}
	if !c.encapsulated || !isEncapsulation(encaps) {
		encaps = Payload(encaps)
	}
	return operation, encaps
}

// AppendJSONHeader appends the header block with which a subscriber gets the call as JSON. It always names the
// operation, so that the message can be published again. failure is nil unless the JSON is missing.
func (c *Call) AppendJSONHeader(dst []byte, failure error) []byte {
	dst = append(dst, headerVersion...)
	if failure != nil {
		dst = appendError(dst, failure)
	}
	if len(c.Operation) == 0 {
		dst = append(dst, headerOperation+": "+DefaultOperation+"\r\n"...)
	}
	for line := range bytes.Lines(c.lines) {
		if isHeader(line) && !hasName(line, headerEncapsulation) {
			dst = append(dst, line...)
		}
	}
	return append(dst, "\r\n"...)
}

// isHeader is false for the empty line that ends a block, and for a last line that a client has left incomplete.
func isHeader(line []byte) bool { return line[len(line)-1] == '\n' && bytes.IndexByte(line, ':') >= 0 }

// AppendEncoded appends the data of the message that an Ice publisher would cause with the call's headers as its context,
// and with another mode and other parameters. It also returns the size of the header block.
func (c *Call) AppendEncoded(dst []byte, mode byte, encaps []byte) (_ []byte, header int) {
	start := len(dst)
	dst = append(dst, headerVersion...)
	for line := range bytes.Lines(c.lines) {
		if isHeader(line) && !hasName(line, headerEncapsulation) && !hasName(line, headerMode) {
			dst = append(dst, line...)
		}
	}

	if mode != proto.ModeNormal {
		dst = appendValue(append(dst, headerMode...), []byte{'0' + mode})
	}
	payload, plain := Data(encaps)
	if !plain {
		dst, payload = append(dst, headerEncapsulation+": true\r\n"...), encaps
	}

	dst = append(dst, "\r\n"...)
	return append(dst, payload...), len(dst) - start
}

// ErrorMsg returns a message with a failure in its header.
func ErrorMsg(failure error, payload []byte) Msg {
	header := append(appendError([]byte(headerVersion), failure), "\r\n"...)
	return Msg{Data: append(header, payload...), Header: len(header)}
}

func appendError(dst []byte, failure error) []byte {
	return appendValue(append(dst, HeaderError...), []byte(failure.Error()))
}

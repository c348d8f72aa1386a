package nats

import (
	"bytes"

	"floe/transport/native"
)

// maxLine limits the arguments of an operation, in bytes.
const maxLine = 4096

// With grants, floe lengthens a reply subject by up to two tags, and the result starts with taggedReply. A PUB that has
// such a subject may exceed maxLine by tagRoom, which covers the tags and the sizes, so that every request can be answered.
const (
	taggedReply = "_INBOX._"
	tagRoom     = 128
	// maxReply limits a reply subject as it travels, which leaves room for the second tag and the sizes.
	maxReply = maxLine + tagRoom/2
)

// protocolError is the text of an -ERR. Clients recognize errors by these texts.
type protocolError string

func (e protocolError) Error() string { return string(e) }
func (e protocolError) line() string  { return "-ERR '" + string(e) + "'\r\n" }

const (
	errOperation      protocolError = "Unknown Protocol Operation"
	errSyntax         protocolError = "Parser Error"
	errLine           protocolError = "maximum control line exceeded"
	errPayload        protocolError = "Maximum Payload Violation"
	errSubscriptions  protocolError = "maximum subscriptions exceeded"
	errConnections    protocolError = "maximum connections exceeded"
	errSubject        protocolError = "Invalid Subject"
	errPublishSubject protocolError = "Invalid Publish Subject"
	errProtocol       protocolError = "invalid client protocol"
	errHeaders        protocolError = "message headers not supported"
	errNoResponders   protocolError = "no responders requires headers support"
	errStale          protocolError = "Stale Connection"
	errAuthorization  protocolError = "Authorization Violation"
	errAuthTimeout    protocolError = "Authentication Timeout"
	errExpired        protocolError = "User Authentication Expired"
	errRevoked        protocolError = "User Authentication Revoked"
)

type verb int

const (
	verbPub verb = iota
	verbHPub
	verbSub
	verbUnsub
	verbPing
	verbPong
	verbConnect
	verbInfo
	verbOK
	verbErr
)

var verbs = [...]string{"PUB", "HPUB", "SUB", "UNSUB", "PING", "PONG", "CONNECT", "INFO", "+OK", "-ERR"}

// needsBlank reports whether whitespace must separate the verb from what follows it, as in nats-server.
func (v verb) needsBlank() bool { return v <= verbUnsub || v == verbErr }

// operation is one parsed client operation. Its slices point into the input, and only the fields of its verb are set.
type operation struct {
	verb      verb
	subject   []byte     // PUB, HPUB, SUB
	msg       native.Msg // PUB, HPUB
	group, id []byte     // SUB; UNSUB has an id
	after     int64      // UNSUB
	options   []byte     // CONNECT, INFO
}

// parser decodes the operations in one buffer.
type parser struct {
	operation
	maxPayload int
	// line is the control line of the previous operation, if that was a PUB or HPUB, and size is its payload size.
	// Consecutive messages often repeat the line, which then need not be parsed again.
	line []byte
	size int
}

// next decodes the operation at the start of b and returns its length, or 0 if it is incomplete. Bytes passed to
// earlier calls must not have changed, nor must the operation, which is used again if the control line repeats.
func (p *parser) next(b []byte) (int, error) {
	if len(p.line) == 0 || !bytes.HasPrefix(b, p.line) {
		const longest = len("CONNECT ") + maxLine + tagRoom + len("\r\n")
		n := bytes.IndexByte(b[:min(len(b), longest)], '\n') + 1
		switch {
		case n > 0:
		case !mayBeOperation(b):
			return 0, errOperation
		case len(b) >= longest:
			return 0, errLine
		default:
			return 0, nil
		}
		p.line = nil
		if err := p.control(bytes.TrimSuffix(b[:n-1], []byte("\r"))); err != nil {
			return 0, err
		}
		if p.verb != verbPub && p.verb != verbHPub {
			return n, nil
		}
		p.line = b[:n]
	}
	end := len(p.line) + p.size
	if len(b) < end+2 {
		return 0, nil
	}
	if b[end] != '\r' || b[end+1] != '\n' {
		return 0, errOperation
	}
	p.msg.Data = b[len(p.line):end]
	return end + 2, nil
}

// control decodes a control line, given without its line ending.
func (p *parser) control(line []byte) error {
	v, rest, known := cutVerb(line)
	if !known {
		return errOperation
	}
	limit := maxLine
	if len(rest) > limit && v <= verbHPub && bytes.Contains(rest, []byte(taggedReply)) {
		limit += tagRoom
	}
	if len(rest) > limit {
		return errLine
	}
	p.verb = v
	if v > verbUnsub {
		p.options = rest
		return nil
	}
	var args [5][]byte
	n := 0
	for ; len(rest) > 0 && n < len(args); n++ {
		args[n], rest = cutField(rest)
	}
	switch {
	case p.verb == verbPub && (n == 2 || n == 3):
		return p.publish(args[:n-1], 0, number(args[n-1]))
	case p.verb == verbHPub && (n == 3 || n == 4):
		return p.publish(args[:n-2], number(args[n-2]), number(args[n-1]))
	case p.verb == verbSub && n == 2:
		p.subject, p.group, p.id = args[0], nil, args[1]
	case p.verb == verbSub && n == 3:
		p.subject, p.group, p.id = args[0], args[1], args[2]
	case p.verb == verbUnsub && (n == 1 || n == 2):
		p.id, p.after = args[0], max(0, number(args[1]))
	default:
		return errSyntax
	}
	return nil
}

func (p *parser) publish(subjects [][]byte, header, size int64) error {
	if header < 0 || size < header {
		return errSyntax
	}
	if size > int64(p.maxPayload) {
		return errPayload
	}
	p.subject, p.size, p.msg.Header, p.msg.Reply = subjects[0], int(size), int(header), nil
	if len(subjects) == 2 {
		p.msg.Reply = subjects[1]
	}
	return nil
}

// cutVerb splits a control line into its verb and its arguments.
func cutVerb(line []byte) (v verb, rest []byte, ok bool) {
	for i, text := range &verbs {
		if len(line) < len(text) || !spells(line[:len(text)], text) {
			continue
		}
		v, rest = verb(i), line[len(text):]
		if len(rest) > 0 && !blank(rest[0]) {
			return v, rest, !v.needsBlank()
		}
		_, rest = cutField(rest)
		return v, rest, true
	}
	return 0, nil, false
}

// mayBeOperation reports whether more input can make an incomplete line start with a verb.
func mayBeOperation(start []byte) bool {
	for _, text := range &verbs {
		if len(start) < len(text) && spells(start, text[:len(start)]) {
			return true
		}
	}
	_, _, ok := cutVerb(start)
	return ok
}

// spells reports whether b equals text, which is as long and in upper case, ignoring the case of b.
func spells(b []byte, text string) bool {
	for i, c := range b {
		if 'a' <= c && c <= 'z' {
			c -= 'a' - 'A'
		}
		if c != text[i] {
			return false
		}
	}
	return true
}

func blank(c byte) bool { return c <= ' ' && (c == ' ' || c == '\t' || c == '\r') }

// cutField splits b at the first run of whitespace. A carriage return counts as whitespace, so that a field cannot
// inject a line ending into the MSG line sent to a subscriber.
func cutField(b []byte) (field, rest []byte) {
	end := 0
	for end < len(b) && !blank(b[end]) {
		end++
	}
	next := end
	for next < len(b) && blank(b[next]) {
		next++
	}
	return b[:end], b[next:]
}

// number parses a decimal number of up to 18 digits. It returns -1 for any other input.
func number(digits []byte) (n int64) {
	for i, c := range digits {
		if c < '0' || c > '9' || i == 18 {
			return -1
		}
		n = 10*n + int64(c-'0')
	}
	return n
}

// Package proto encodes and decodes the RMR library's SI95 transport: frames, version 3 message headers, and the
// payloads of table requests and acknowledgements. Start at [Reader] and [Message].
//
// The package uses no sockets, clocks or goroutines. [Parse] and [Reader.Next] return slices that alias their input;
// use [Message.Clone] to keep them. Lengths are summed in 64 bits and checked against the available bytes first, so
// memory use stays proportional to the input. After an error that wraps [ErrFrame] the connection must be closed,
// because the next frame cannot be found.
//
// The format follows RMR 4.9.4 (src/rmr/si in ric-plt/lib/rmr). A frame's length is in bytes 0 to 3 in host order,
// which is little endian wherever RMR runs. It is repeated in bytes 4 to 7 in big endian, marked by a '$' in byte 8.
// Releases before 3.7.1 omit the second length; their frames are accepted too.
package proto

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"
)

// HeaderSize is the length of a message header of version 3, in bytes.
const HeaderSize = 280

// Offsets in a message header (struct uta_mhdr in src/rmr/common/include/rmr_agnostic.h). The gaps are unused and zero.
const (
	typeAt    = 0
	lengthAt  = 4
	versionAt = 8
	xidAt     = 12
	sourceAt  = 76
	meidAt    = 140
	flagsAt   = 192 // little endian, unlike the rest
	len0At    = 196
	len1At    = 200
	len2At    = 204
	len3At    = 208
	subIDAt   = 212
	addressAt = 216
)

const (
	// MaxSource is the maximum length of Src and SrcIP in bytes.
	MaxSource = 63
	// MaxMEID is the maximum length of MEID in bytes.
	MaxMEID = 31
	// headerVersion is the only version that SI95 uses.
	headerVersion = 3
	// minData1 is the minimum length of the Data1 field. If the field is shorter, an RMR application that forwards the
	// message zeroes the first byte of the payload.
	minData1 = 4
)

// NoSubID is the subscription id of messages that have none.
const NoSubID = -1

// The message types of the route manager protocol.
const (
	TypeTable   = 20 // route manager to application: text of a table
	TypeRequest = 21 // application to route manager: see [TableRequest]
	TypeAck     = 22 // application to route manager: see [Ack]
)

// Message is one RMR message. After Parse, its slices alias the frame.
type Message struct {
	// Type is the message type, SubID the subscription id or [NoSubID].
	Type, SubID int32
	// XID is the transaction id: 32 bytes, not always text.
	XID [32]byte
	// Src is the sender's NAME:PORT and SrcIP its ADDRESS:PORT, each up to [MaxSource] bytes. If both are empty,
	// responses use the same connection.
	Src, SrcIP []byte
	// MEID optionally names the managed element, in up to [MaxMEID] bytes.
	MEID []byte
	// Flags has [FlagCall] in a call's request.
	Flags uint32
	// Trace is trace data. Data1 begins with the call id; see [Message.CallID]. The library never uses Data2.
	Trace, Data1, Data2 []byte
	Payload             []byte
}

// Parse decodes a complete frame and sets all fields of m. It ignores the header version, undefined bytes and any bytes
// after the payload. Sources and MEID end at their first NUL, or one byte before the end of their field. The error is a
// *[HeaderError].
func Parse(frame []byte, m *Message) error {
	size := int64(len(frame))
	if size < MinFrame {
		return &HeaderError{Field: "frame", Value: size, Low: MinFrame, High: math.MaxInt32}
	}
	h := frame[transportHeader:]
	word := func(at int) int64 { return int64(binary.BigEndian.Uint32(h[at:])) }
	len0, len1, len2, len3 := word(len0At), word(len1At), word(len2At), word(len3At)
	if len0 < HeaderSize {
		return &HeaderError{Field: "header", Value: len0, Low: HeaderSize, High: size - transportHeader}
	}
	remaining := size - transportHeader - len0 - len1 - len2 - len3
	if remaining < 0 {
		return &HeaderError{Field: "parts", Value: len0 + len1 + len2 + len3, Low: HeaderSize, High: size - transportHeader}
	}
	payload := int64(int32(word(lengthAt)))
	if payload < 0 || payload > remaining {
		return &HeaderError{Field: "payload", Value: payload, High: remaining}
	}
	rest := h[len0:]
	cut := func(n int64) (part []byte) {
		part, rest = rest[:n:n], rest[n:]
		return part
	}
	m.Type, m.SubID = int32(word(typeAt)), int32(word(subIDAt))
	copy(m.XID[:], h[xidAt:])
	m.Src, m.SrcIP = text(h[sourceAt:], MaxSource), text(h[addressAt:], MaxSource)
	m.MEID = text(h[meidAt:], MaxMEID)
	m.Flags = binary.LittleEndian.Uint32(h[flagsAt:])
	m.Trace, m.Data1, m.Data2, m.Payload = cut(len1), cut(len2), cut(len3), cut(payload)
	return nil
}

// SourceTooLong reports whether [Parse] truncated Src or SrcIP to [MaxSource] bytes. Parse must have accepted the
// frame.
func SourceTooLong(frame []byte) bool {
	for _, at := range [...]int{sourceAt, addressAt} {
		field := frame[transportHeader+at:][:MaxSource+1]
		if bytes.IndexByte(field, 0) < 0 {
			return true
		}
	}
	return false
}

// text returns the field up to its first NUL, and at most n bytes.
func text(field []byte, n int) []byte {
	if end := bytes.IndexByte(field[:n], 0); end >= 0 {
		n = end
	}
	return field[:n:n]
}

// Size is the length of the message's frame, in bytes.
func (m *Message) Size() int64 {
	return MinFrame + int64(len(m.Trace)) + int64(max(minData1, len(m.Data1))) + int64(len(m.Data2)) + int64(len(m.Payload))
}

// Append appends m's frame to dst. It zeroes undefined bytes and pads data 1 to four bytes. The error is a *[TextError]
// or a *[SizeError].
func Append(dst []byte, m *Message) ([]byte, error) {
	dst, err := AppendHead(slices.Grow(dst, int(min(m.Size(), math.MaxInt32))), m)
	if err != nil {
		return dst, err
	}
	return append(dst, m.Payload...), nil
}

// AppendHead is like [Append], but omits the payload, which the caller must write next.
func AppendHead(dst []byte, m *Message) ([]byte, error) {
	if err := m.check(); err != nil {
		return dst, err
	}
	at := len(dst)
	dst = append(dst, make([]byte, MinFrame)...)
	m.putFrame(dst[at:])
	m.putHeader(dst[at+transportHeader:])
	dst = append(dst, m.Trace...)
	dst = append(dst, m.Data1...)
	dst = append(dst, make([]byte, max(0, minData1-len(m.Data1)))...)
	return append(dst, m.Data2...), nil
}

func (m *Message) check() error {
	if m.Size() > math.MaxInt32 {
		return &SizeError{Size: m.Size(), Limit: math.MaxInt32}
	}
	for _, t := range [...]TextError{
		{"source", m.Src, MaxSource}, {"source address", m.SrcIP, MaxSource}, {"MEID", m.MEID, MaxMEID},
	} {
		if len(t.Text) > t.Max || bytes.IndexByte(t.Text, 0) >= 0 {
			return &TextError{t.Field, bytes.Clone(t.Text), t.Max}
		}
	}
	return nil
}

func (m *Message) putFrame(f []byte) {
	binary.LittleEndian.PutUint32(f, uint32(m.Size()))
	binary.BigEndian.PutUint32(f[4:], uint32(m.Size()))
	f[8] = mark
}

func (m *Message) putHeader(h []byte) {
	put := func(at, n int) { binary.BigEndian.PutUint32(h[at:], uint32(n)) }
	put(typeAt, int(m.Type))
	put(lengthAt, len(m.Payload))
	put(versionAt, headerVersion)
	copy(h[xidAt:], m.XID[:])
	copy(h[sourceAt:], m.Src)
	copy(h[meidAt:], m.MEID)
	binary.LittleEndian.PutUint32(h[flagsAt:], m.Flags)
	put(len0At, HeaderSize)
	put(len1At, len(m.Trace))
	put(len2At, max(minData1, len(m.Data1)))
	put(len3At, len(m.Data2))
	put(subIDAt, int(m.SubID))
	copy(h[addressAt:], m.SrcIP)
}

// Clone returns a copy that shares no bytes with m. It allocates once.
func (m *Message) Clone() Message {
	out := *m
	all := make([]byte, 0, len(m.Src)+len(m.SrcIP)+len(m.MEID)+len(m.Trace)+len(m.Data1)+len(m.Data2)+len(m.Payload))
	for _, part := range [...]*[]byte{&out.Src, &out.SrcIP, &out.MEID, &out.Trace, &out.Data1, &out.Data2, &out.Payload} {
		at := len(all)
		all = append(all, *part...)
		*part = all[at:len(all):len(all)]
	}
	return out
}

// FlagCall marks the request of a call, whose sender waits for a response.
const FlagCall = 0x04

// NewCall returns a call request without type, transaction id or payload. Call ids range from 1 to 255: the library
// uses 1 for its plain call and the others for threads. The response has the same call id and all 32 bytes of the
// transaction id.
func NewCall(id byte) Message {
	return Message{SubID: NoSubID, Flags: FlagCall, Data1: []byte{id, 0, 0, 0}}
}

// IsCall reports whether the sender waits for a response.
func (m *Message) IsCall() bool { return m.Flags&FlagCall != 0 }

// CallID returns the call id of a request or, if [Message.IsCall] is false, of a response. It is 0 in other messages.
func (m *Message) CallID() byte {
	if len(m.Data1) == 0 {
		return 0
	}
	return m.Data1[0]
}

// ClearCall turns m into an ordinary message: it clears the call flag and data 1, which holds the call id.
func (m *Message) ClearCall() {
	m.Flags &^= FlagCall
	m.Data1 = nil
}

// Reply returns a response to m, as the library's return-to-sender builds it. It keeps the transaction id, MEID,
// subscription id, trace, data 1 (with the call id) and data 2, replaces the type, payload and source, and clears the
// call flag. The response shares m's slices.
func (m *Message) Reply(mtype int32, payload, src, srcIP []byte) Message {
	out := *m
	out.Type, out.Payload = mtype, payload
	out.Src, out.SrcIP = src, srcIP
	out.Flags &^= FlagCall
	return out
}

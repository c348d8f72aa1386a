// Package proto encodes and decodes the Ice protocol 1.0: frames, requests, replies, identities, proxies and IceStorm's
// data types, in the encodings 1.0 and 1.1. Start with [ParseHeader], [ParseRequest] and [Decoder].
//
// It does no I/O. Parse functions return slices that alias their input, so a caller must copy any that outlive the
// buffer. Append functions work like append. Every length is checked against the available bytes before allocating, so
// memory use is limited by the size of the input or, for Decompress, by the given limit.
//
// # Errors
//
// An error that wraps ErrProtocol closes the connection without a reply. An error that wraps ErrEncapsulation, a
// *DecodeError or an *UnsupportedEncodingError gets a StatusUnknownLocalException reply, and the connection stays open.
//
// # Sending one event to many subscribers
//
// Request.Tail holds the bytes from the operation through the end of the parameters. They are the same for every
// subscriber, so only the prefix has to be encoded:
//
//	target := proto.AppendTarget(nil, subscriber, facet) // once per subscriber
//	head := proto.AppendRequestPrefix(buf[:0], id, target, len(req.Tail))
//	buffers := net.Buffers{head, req.Tail}
//
// The formats follow the Ice 3.7 manual ("The Ice Protocol") and the captures of Ice 3.7.8 in testdata.
package proto

import (
	"bytes"
	"compress/bzip2"
	"encoding/binary"
	"fmt"
	"io"
)

// HeaderSize is the length of the header of every message, in bytes.
const HeaderSize = 14

// DefaultMaxSize is Ice's default limit for a message with its header, in bytes (Ice.MessageSizeMax = 1024 KiB).
const DefaultMaxSize = 1 << 20

// MessageType is the kind of a message, byte 8 of its header.
type MessageType byte

// The message types of the protocol.
const (
	MessageRequest            MessageType = 0
	MessageBatchRequest       MessageType = 1
	MessageReply              MessageType = 2
	MessageValidateConnection MessageType = 3
	MessageCloseConnection    MessageType = 4
)

// String returns the name used in Ice's manual.
func (t MessageType) String() string {
	names := [...]string{"Request", "BatchRequest", "Reply", "ValidateConnection", "CloseConnection"}
	if int(t) < len(names) {
		return names[t]
	}
	return fmt.Sprintf("MessageType(%d)", byte(t))
}

// Values of byte 9 of a header. Any other value also means an uncompressed body.
const (
	CompressionNone     byte = 0 // uncompressed
	CompressionAccepted byte = 1 // uncompressed, but the sender accepts a compressed reply
	CompressionBzip2    byte = 2 // bzip2 body, see Decompress
)

// Header is the decoded header of a message.
type Header struct {
	Type        MessageType
	Compression byte
	Size        int // message size in bytes, including the header
}

// Compressed reports whether the body has to go through Decompress.
func (h Header) Compressed() bool { return h.Compression == CompressionBzip2 }

// ParseHeader decodes the first HeaderSize bytes of b, and rejects a message larger than max. Errors wrap ErrProtocol.
// A message type without a body may still have a size above HeaderSize. The receiver skips the extra bytes, as Ice does
// for heartbeats.
func ParseHeader(b []byte, max int) (Header, error) {
	if len(b) < HeaderSize {
		return Header{}, protocolError("header of %d bytes, want %d", len(b), HeaderSize)
	}
	if string(b[:4]) != "IceP" {
		return Header{}, protocolError("bad magic % x, not an Ice message", b[:4])
	}
	if b[4] != 1 || b[5] != 0 {
		return Header{}, protocolError("protocol version %d.%d, want 1.0", b[4], b[5])
	}
	if b[6] != 1 || b[7] != 0 {
		return Header{}, protocolError("header encoding version %d.%d, want 1.0", b[6], b[7])
	}
	if b[8] > byte(MessageCloseConnection) {
		return Header{}, protocolError("unknown message type %d", b[8])
	}
	size := int32(binary.LittleEndian.Uint32(b[10:]))
	if size < HeaderSize {
		return Header{}, protocolError("message size %d, want at least %d", size, HeaderSize)
	}
	if int64(size) > int64(max) {
		return Header{}, protocolError("message size %d, limit %d: %w", size, max, ErrTooLarge)
	}
	return Header{Type: MessageType(b[8]), Compression: b[9], Size: int(size)}, nil
}

// AppendHeader appends h.
func AppendHeader(dst []byte, h Header) []byte {
	dst = append(dst, 'I', 'c', 'e', 'P', 1, 0, 1, 0, byte(h.Type), h.Compression)
	return binary.LittleEndian.AppendUint32(dst, uint32(h.Size))
}

// AppendValidate appends a ValidateConnection message, which also serves as the heartbeat.
func AppendValidate(dst []byte) []byte {
	return append(dst, "IceP\x01\x00\x01\x00\x03\x00\x0e\x00\x00\x00"...)
}

// AppendClose appends a CloseConnection message. As in Ice, its compression byte is 1.
func AppendClose(dst []byte) []byte {
	return append(dst, "IceP\x01\x00\x01\x00\x04\x01\x0e\x00\x00\x00"...)
}

// PatchSize fills in the size of the message that extends from start to the end of dst, and returns dst. extra is the
// number of further bytes that are sent from other buffers.
func PatchSize(dst []byte, start, extra int) []byte {
	binary.LittleEndian.PutUint32(dst[start+10:], uint32(len(dst)-start+extra))
	return dst
}

// Decompress decompresses the body of a message with CompressionBzip2. body consists of the int32 size of the
// uncompressed message, including its header, and a bzip2 stream. A size above max is rejected up front, and
// decompression stops at the announced size. Errors wrap ErrProtocol.
func Decompress(body []byte, max int) ([]byte, error) {
	if len(body) < 4 {
		return nil, protocolError("compressed body of %d bytes", len(body))
	}
	size := int32(binary.LittleEndian.Uint32(body))
	if size <= HeaderSize {
		return nil, protocolError("uncompressed size %d, want more than %d", size, HeaderSize)
	}
	if int64(size) > int64(max) {
		return nil, protocolError("uncompressed size %d, limit %d: %w", size, max, ErrTooLarge)
	}
	return unpack(body[4:], int(size)-HeaderSize)
}

// unpack grows its buffer as data is produced, so that a small invalid body cannot force a large allocation.
func unpack(packed []byte, want int) ([]byte, error) {
	var plain bytes.Buffer
	plain.Grow(min(want, 8*len(packed)) + bytes.MinRead)
	stream := bzip2.NewReader(bytes.NewReader(packed))
	if _, err := plain.ReadFrom(io.LimitReader(stream, int64(want)+1)); err != nil {
		return nil, protocolError("bzip2 body: %w", err)
	}
	if plain.Len() != want {
		return nil, protocolError("bzip2 body does not have the announced %d bytes", want)
	}
	return plain.Bytes(), nil
}

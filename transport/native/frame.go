package native

import (
	"encoding/binary"
	"errors"
	"fmt"

	"floe/topics"
)

// The first byte of a frame is its type. Numbers are big-endian. The comments list the fields that follow.
const (
	frameInterest byte = 'I' // to the publisher's node: sequence u64, then topic ids u64 each
	frameAck      byte = 'A' // to the subscriber's node: sequence u64 of the interest that was applied
	frameEvent    byte = 'E' // topic id u64, which may have linkedBit, then the tail of an Ice request
	frameRepeat   byte = 'R' // topic id u64, likewise; repeats the previous event for another topic
	frameMissed   byte = 'M' // number u64 of dropped events

	framePatterns   byte = 'P' // to the publisher's node: 0, then the patterns whose counts changed
	frameStarted    byte = 'S' // 0; announces that the node that opened the stream has just started
	frameBundle     byte = 'B' // topic id u64 or 0, then a bundle; another bundle follows immediately
	frameLastBundle byte = 'L' // like frameBundle, but no bundle follows immediately

	framePauses byte = 'W' // to the publisher's node: 0, then the patterns whose subscribers are behind
)

var errFrame = errors.New("not a frame of the native event exchange")

// frame is one decoded frame.
type frame struct {
	kind   byte
	number uint64 // sequence, topic id or count
	ids    []topics.ID
	tail   []byte // points into the input
}

// parseFrame decodes a frame. It allocates no more memory than the size of b.
func parseFrame(b []byte) (frame, error) {
	if len(b) < 9 {
		return frame{}, fmt.Errorf("%w: %d bytes", errFrame, len(b))
	}
	f := frame{kind: b[0], number: binary.BigEndian.Uint64(b[1:])}
	rest := b[9:]
	switch f.kind {
	case frameInterest:
		if len(rest)%8 != 0 {
			return frame{}, fmt.Errorf("%w: topic ids of %d bytes", errFrame, len(rest))
		}
		f.ids = make([]topics.ID, len(rest)/8)
		for i := range f.ids {
			f.ids[i] = topics.ID(binary.BigEndian.Uint64(rest[8*i:]))
		}
		return f, nil
	case frameEvent, framePatterns, framePauses, frameBundle, frameLastBundle:
		f.tail = rest
		return f, nil
	case frameAck, frameRepeat, frameMissed, frameStarted:
		if len(rest) > 0 {
			return frame{}, fmt.Errorf("%w: type %q with a body", errFrame, f.kind)
		}
		return f, nil
	}
	return frame{}, fmt.Errorf("%w: type %q", errFrame, f.kind)
}

// frameHead returns the first nine bytes of a frame.
func frameHead(kind byte, number uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{kind}, number)
}

func appendInterest(b []byte, seq uint64, ids []topics.ID) []byte {
	b = append(b, frameHead(frameInterest, seq)...)
	for _, id := range ids {
		b = binary.BigEndian.AppendUint64(b, uint64(id))
	}
	return b
}

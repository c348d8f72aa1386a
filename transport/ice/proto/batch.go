package proto

import (
	"encoding/binary"
	"fmt"
)

// Batch iterates over the entries of a BatchRequest.
//
//	batch, err := proto.ParseBatch(body)
//	for batch.Next(&req) { ... }
//	if err := batch.Err(); err != nil { close the connection }
type Batch struct {
	d    Decoder
	left int
	read int
	err  error
}

// ParseBatch returns an iterator over the body of a BatchRequest message. Errors wrap ErrProtocol. The count is not
// checked against the length, so the entries that are present can be read even if others are missing.
func ParseBatch(body []byte) (Batch, error) {
	d := Decoder{buf: body, encoding: Encoding10}
	count := d.Int32()
	if d.err != nil {
		return Batch{}, protocolError("batch: %w", d.err)
	}
	if count < 0 {
		return Batch{}, protocolError("batch of %d requests", count)
	}
	return Batch{d: d, left: int(count)}, nil
}

// Next decodes the next entry into r, with ID 0, and reports whether there was one. It stops at a malformed entry.
func (b *Batch) Next(r *Request) bool {
	if b.left == 0 || b.err != nil {
		return false
	}
	b.left--
	r.ID = 0
	if err := r.parse(&b.d); err != nil {
		b.err = fmt.Errorf("%w: batch entry %d: %w", ErrProtocol, b.read, err)
		return false
	}
	b.read++
	return true
}

// Err returns nil if all announced entries were decoded. Otherwise it wraps ErrProtocol: the end of a malformed entry
// cannot be found, so the caller must close the connection after executing the preceding entries.
func (b *Batch) Err() error { return b.err }

// BeginBatch appends the header of a BatchRequest message and a placeholder for its count. It also returns the offset
// of the message, for EndBatch.
func BeginBatch(dst []byte) ([]byte, int) {
	start := len(dst)
	dst = AppendHeader(dst, Header{Type: MessageBatchRequest, Size: HeaderSize + 4})
	return append(dst, 0, 0, 0, 0), start
}

// EndBatch fills in the count and size of the batch at start, and returns dst. Each entry is a target (see
// AppendTarget) followed by a request tail. extra is the number of entry bytes that are sent from other buffers.
func EndBatch(dst []byte, start, count, extra int) []byte {
	binary.LittleEndian.PutUint32(dst[start+HeaderSize:], uint32(count))
	return PatchSize(dst, start, extra)
}

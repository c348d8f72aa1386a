package proto

import (
	"bytes"
	"compress/bzip2"
	"encoding/binary"
	"io"
)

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

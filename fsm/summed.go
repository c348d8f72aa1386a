package fsm

import (
	"bytes"
	"crypto/sha256"
	"hash"
	"io"
)

// checksumReader reads a stream that ends in a SHA-256 checksum. It returns and hashes the data before the checksum.
type checksumReader struct {
	from io.Reader
	sum  hash.Hash
	held []byte // bytes not yet returned, because they may be part of the checksum
	buf  []byte
	err  error
}

func newChecksumReader(from io.Reader) *checksumReader {
	return &checksumReader{from: from, sum: sha256.New(), buf: make([]byte, 1<<16)}
}

// Read implements io.Reader. It never returns the last 32 bytes of the stream.
func (s *checksumReader) Read(p []byte) (int, error) {
	for len(s.held) <= sha256.Size && s.err == nil {
		var n int
		n, s.err = s.from.Read(s.buf)
		s.held = append(s.held, s.buf[:n]...)
	}
	if len(s.held) <= sha256.Size {
		return 0, s.err
	}
	n := copy(p, s.held[:len(s.held)-sha256.Size])
	s.sum.Write(s.held[:n])
	s.held = s.held[n:]
	return n, nil
}

// valid reports whether the stream was read to EOF and its checksum matches.
func (s *checksumReader) valid() bool { return s.err == io.EOF && bytes.Equal(s.sum.Sum(nil), s.held) }

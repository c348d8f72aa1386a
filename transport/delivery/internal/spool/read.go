package spool

import (
	"fmt"
	"io"
	"os"
)

// Extent is a range of whole records in a file.
type Extent struct {
	File     *File `json:"-"`
	From, To int64
}

// CorruptError says that the first record of an extent is not as it was written.
type CorruptError struct {
	Path   string
	Offset int64
	// Next is the offset of the following record if that one is intact, else 0.
	Next int64
}

func (e *CorruptError) Error() string {
	return fmt.Sprintf("%s: corrupt record at offset %d", e.Path, e.Offset)
}

// Read returns the first records of an extent: as many as fit in size bytes,
// and at least one.
func (e Extent) Read(size int64) ([]Record, error) {
	in, err := os.Open(e.File.path())
	if err != nil {
		return nil, err
	}
	defer in.Close()
	b, err := readAt(in, e.From, e.To, size)
	if records := parse(b); len(records) > 0 || err != nil {
		return records, err
	}
	corrupt := &CorruptError{Path: in.Name(), Offset: e.From}
	if next := e.From + claimedSize(b); next < e.To {
		if b, _ = readAt(in, next, e.To, 0); len(parse(b)) > 0 {
			corrupt.Next = next
		}
	}
	return nil, corrupt
}

// readAt reads about size bytes, or the first record alone if it is large.
func readAt(in io.ReaderAt, from, to, size int64) ([]byte, error) {
	var header [headerSize]byte
	if _, err := in.ReadAt(header[:], from); err != nil && err != io.EOF {
		return nil, err
	}
	first := claimedSize(header[:])
	b := make([]byte, min(max(size/first, 1)*first, to-from))
	n, err := in.ReadAt(b, from)
	if err != nil && err != io.EOF {
		return nil, err
	}
	return b[:n], nil
}

package spool

import (
	"fmt"
	"io"
	"os"
)

// Extent is a range of complete records in one segment. It holds no reference, so its file may be deleted meanwhile.
type Extent struct {
	segment  *Segment
	from, to int64 // offsets in the log
}

func (e Extent) size() int64 { return e.to - e.from }

// SameStart reports whether both extents begin at the same record.
func (e Extent) SameStart(other Extent) bool {
	return e.segment == other.segment && e.from == other.from
}

// CorruptError reports that the first record of an extent is not as it was written.
type CorruptError struct {
	Path   string
	Offset int64
	// Size is the length of the corrupt record if the record after it is intact, and otherwise 0.
	Size int64
}

func (e *CorruptError) Error() string {
	return fmt.Sprintf("%s: corrupt record at offset %d", e.Path, e.Offset)
}

// Read returns the first records of an extent: about as many as fit in size bytes, and at least one.
func (e Extent) Read(size int64) ([]Record, error) {
	in, err := os.Open(e.segment.path())
	if err != nil {
		return nil, err
	}
	defer in.Close()
	info, err := in.Stat()
	if err != nil {
		return nil, err
	}
	from := e.from - e.segment.base.Offset
	to := max(from, min(from+e.size(), info.Size()))
	b, err := readAt(in, from, to, size)
	if records := parse(b); len(records) > 0 || err != nil {
		return records, err
	}
	corrupt := &CorruptError{Path: in.Name(), Offset: from}
	if claimed := claimedSize(b); from+claimed < to {
		if next, _ := readAt(in, from+claimed, to, 0); len(parse(next)) > 0 {
			corrupt.Size = claimed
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

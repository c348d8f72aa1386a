package spool

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
)

// CorruptError is proof that the first record of an extent is not as it was written. No other error is.
type CorruptError struct {
	Path   string
	Offset int64
	// Next is where reading can continue: after the record if the next one is intact, otherwise after the extent.
	Next Pos
}

func (e *CorruptError) Error() string {
	return fmt.Sprintf("%s: corrupt or missing record at offset %d", e.Path, e.Offset)
}

// Buffer is memory for reading. The zero value is ready for use.
type Buffer struct {
	bytes   []byte
	records []Record
}

// Read returns the first records of an extent: about as many as fit in size bytes, and at least one. They are valid
// until the next use of b.
func (e Extent) Read(b *Buffer, size int64) ([]Record, error) {
	dir := e.log.spool.fs
	if e.segment == nil {
		missing := segment{log: e.log.id, base: e.From}
		return nil, &CorruptError{Path: dir.Path(missing.name()), Next: e.To}
	}
	name, from := e.segment.name(), max(0, e.From.Offset-e.segment.base.Offset)
	to := max(from, min(e.To.Offset-e.segment.base.Offset, e.fileSize))
	in, err := dir.Open(name, os.O_RDONLY)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, &CorruptError{dir.Path(name), from, e.To}
	}
	if err != nil {
		return nil, err
	}
	defer in.Close()
	if err := b.fill(in, from, to, size); err != nil || len(b.records) > 0 {
		return b.records, err
	}
	corrupt := &CorruptError{dir.Path(name), from, e.To}
	if claimed := claimedSize(b.bytes); from+claimed < to {
		if err := b.fill(in, from+claimed, to, 0); err != nil {
			return nil, err
		}
		if len(b.records) > 0 {
			corrupt.Next = e.From.Add(Pos{Offset: claimed, Events: 1})
		}
	}
	return nil, corrupt
}

// fill reads and parses size bytes, or the first record if that is larger.
func (b *Buffer) fill(in io.ReaderAt, from, to, size int64) error {
	b.bytes, b.records = b.bytes[:0], b.records[:0]
	if err := b.extend(in, from, min(max(size, headerSize), to-from)); err != nil {
		return err
	}
	if err := b.extend(in, from, min(claimedSize(b.bytes), to-from)); err != nil {
		return err
	}
	b.records = parse(b.records, b.bytes)
	return nil
}

// extend reads until the buffer has size bytes or the file ends.
func (b *Buffer) extend(in io.ReaderAt, from, size int64) error {
	had := len(b.bytes)
	if int(size) <= had {
		return nil
	}
	b.bytes = slices.Grow(b.bytes, int(size)-had)
	n, err := in.ReadAt(b.bytes[had:size], from+int64(had))
	b.bytes = b.bytes[:had+n]
	if err == io.EOF {
		return nil
	}
	return err
}

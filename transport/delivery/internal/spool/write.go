package spool

import (
	"bufio"
	"errors"
	"iter"
	"os"
	"sync"
)

// maxDirty limits what is written and not yet on the disk. A sync of the Raft
// log on the same disk may have to wait for all of it.
const (
	maxDirty      = 8 << 20
	maxDirtyFiles = 256
)

var writers = sync.Pool{New: func() any { return bufio.NewWriterSize(nil, 256<<10) }}

// Write stores records in a new file. The caller holds its only reference.
func (s *Spool) Write(records iter.Seq[Record]) (*File, error) {
	if err := s.acquire(); err != nil {
		return nil, err
	}
	s.lastID++
	f := &File{spool: s, id: s.lastID}
	out, err := os.OpenFile(f.path(), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return nil, err
	}
	if f.size, err = writeRecords(out, records); err == nil {
		startWriteback(out)
	}
	if err = errors.Join(err, out.Close()); err != nil {
		_ = os.Remove(f.path()) // else the next start does
		return nil, err
	}
	s.limitDirty(f)
	f.refs.Store(1)
	s.used.Add(Footprint(f.size))
	return f, nil
}

func writeRecords(out *os.File, records iter.Seq[Record]) (size int64, err error) {
	w := writers.Get().(*bufio.Writer)
	defer writers.Put(w)
	w.Reset(out)
	var header [headerSize]byte
	for r := range records {
		r.putHeader(&header)
		w.Write(header[:]) // Flush reports errors
		w.Write(r.Data)
		size += Size(len(r.Data))
	}
	return size, w.Flush()
}

// limitDirty waits until the files before the most recent ones are on the disk.
func (s *Spool) limitDirty(written *File) {
	s.dirty = append(s.dirty, written)
	total := int64(0)
	for _, f := range s.dirty {
		total += f.size
	}
	for total > maxDirty || len(s.dirty) > maxDirtyFiles {
		if in, err := os.Open(s.dirty[0].path()); err == nil { // it may be delivered and deleted
			awaitWriteback(in)
			in.Close()
		}
		total -= s.dirty[0].size
		s.dirty = s.dirty[1:]
	}
}

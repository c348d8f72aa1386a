package replay

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
)

// Gather accumulates log entries from copies of the nodes' logs taken during a run, before compaction discards them.
// The zero value is ready to use. It is not safe for concurrent use.
type Gather struct {
	entries  map[uint64]gatheredEntry
	nodes    []string
	compared int
	differ   []string
}

// gatheredEntry is an entry and the nodes that held its index, as a bit mask over Gather.nodes.
type gatheredEntry struct {
	Entry
	holders uint64
}

// Add stores the applied entries of a node's log, and compares them with any already gathered at the same index.
func (g *Gather) Add(l *Log) {
	if g.entries == nil {
		g.entries = map[uint64]gatheredEntry{}
	}
	if !slices.Contains(g.nodes, l.Node) {
		g.nodes = append(g.nodes, l.Node)
	}
	bit := uint64(1) << slices.Index(g.nodes, l.Node)
	for _, e := range l.Entries {
		if e.Index > l.Applied {
			return // later entries may be uncommitted
		}
		h, known := g.entries[e.Index]
		switch {
		case !known:
			h.Entry = e
		case h.Term != e.Term || !bytes.Equal(h.Data, e.Data):
			text := fmt.Sprintf("index %d: the entry on %s (term %d) differs from the one on %s (term %d)",
				e.Index, l.Node, e.Term, g.firstHolder(h.holders), h.Term)
			if !slices.Contains(g.differ, text) {
				g.differ = append(g.differ, text)
			}
		case h.holders&bit == 0:
			g.compared++
		}
		h.holders |= bit
		g.entries[e.Index] = h
	}
}

// firstHolder returns the name of the first node in the bit mask.
func (g *Gather) firstHolder(holders uint64) string {
	for i, n := range g.nodes {
		if holders&(1<<i) != 0 {
			return n
		}
	}
	return ""
}

// extend prepends the gathered entries that precede l, going back as far as they are contiguous.
func (g *Gather) extend(l *Log) {
	l.Compared, l.Differ = g.compared, g.differ
	var before []Entry
	for i := l.first() - 1; i > 0; i-- {
		h, known := g.entries[i]
		if !known {
			break
		}
		before = append(before, h.Entry)
	}
	slices.Reverse(before)
	l.Entries, l.Gathered = append(before, l.Entries...), len(before)
}

// ErrBusy means that the database changed during every attempt to copy it.
var ErrBusy = errors.New("the log changes faster than it can be copied")

// copyAttempts limits the attempts to copy a database.
const copyAttempts = 20

// ReadRunning reads the log of a node that may be running, from a copy in scratch, a directory that it creates and
// removes. p.Applied must be read before the call, so that the copied entries up to it are committed. The result has no
// Base.
func ReadRunning(p Place, scratch string) (l *Log, err error) {
	if err := os.Mkdir(scratch, 0o700); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(scratch)) }()
	const name = "raft.db"
	for range copyAttempts {
		b, err := copyDatabase(filepath.Join(p.Dir, name))
		if errors.Is(err, ErrBusy) {
			continue
		}
		if err == nil {
			err = os.WriteFile(filepath.Join(scratch, name), b, 0o600)
		}
		if err != nil {
			return nil, err
		}
		p.Dir = scratch
		return readOne(p)
	}
	return nil, ErrBusy
}

// copyDatabase returns the contents of a bbolt database that another process may be writing to.
func copyDatabase(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	return readConsistent(f, info.Size())
}

// readConsistent reads a bbolt database, or returns ErrBusy if a transaction committed during the read. bbolt writes
// new data only to free pages, and then commits by updating one of the two meta pages at the start of the file. So the
// copy is consistent if the meta pages are the same before and after the read.
func readConsistent(f io.ReaderAt, size int64) ([]byte, error) {
	before, after := make([]byte, 2*os.Getpagesize()), make([]byte, 2*os.Getpagesize())
	b := make([]byte, size)
	for _, part := range [][]byte{before, b, after} {
		if _, err := f.ReadAt(part, 0); err != nil && !errors.Is(err, io.EOF) {
			return nil, err
		}
	}
	if !bytes.Equal(before, after) {
		return nil, ErrBusy
	}
	return b, nil
}

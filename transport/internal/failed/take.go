package failed

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"os"

	"floe/cluster/atomicfile"
	"floe/cluster/helddir"
)

// ErrGone means that a [Span] no longer describes a file.
var ErrGone = errors.New("the events were removed or edited meanwhile, or the node has restarted")

// Span selects lines of a file by their byte positions. A position stays valid while lines are appended or taken. Any
// other change, and a restart, gives the file a new ID, so a span never selects lines that were written after it was made.
type Span struct {
	ID       string
	From, To int64
}

// Span selects all events of the file.
func (f File) Span() Span { return Span{ID: f.id, From: f.taken, To: f.taken + f.intact} }

// find returns the current state of a file. d.changing must be held.
func (d *Dir) find(id string) (File, error) {
	for _, known := range d.Files() {
		if known.id != id {
			continue
		}
		f, err := d.refresh(known.Path)
		if err != nil || f.id == id {
			return f, err
		}
	}
	return File{}, ErrGone
}

// Reader reads a file as it was when it was opened.
type Reader struct {
	File
	in *os.File
}

// Open opens the file that has an ID.
func (d *Dir) Open(id string) (*Reader, error) {
	d.changing.Lock()
	defer d.changing.Unlock()
	f, err := d.find(id)
	if err != nil {
		return nil, err
	}
	in, err := os.Open(f.Path)
	if err != nil {
		return nil, err
	}
	return &Reader{File: f, in: in}, nil
}

// Close closes the file.
func (r *Reader) Close() error { return r.in.Close() }

// Bytes returns the content between two positions.
func (r *Reader) Bytes(from, to int64) ([]byte, error) {
	if all := r.Span(); from < all.From || to > all.To || from > to {
		return nil, ErrGone
	}
	data := make([]byte, to-from)
	_, err := r.in.ReadAt(data, from-r.taken)
	return data, err
}

// Lines returns a reader of all events, from the first.
func (r *Reader) Lines() *bufio.Reader {
	return bufio.NewReader(io.NewSectionReader(r.in, 0, r.intact))
}

// LinesAround returns a reader that starts with the line that contains a position, and the position of that line.
func (r *Reader) LinesAround(position int64) (*bufio.Reader, int64, error) {
	const step = 4096
	start := position
	for found := false; !found && start > r.taken; {
		from := max(r.taken, start-step)
		before, err := r.Bytes(from, start)
		if err != nil {
			return nil, 0, err
		}
		last := bytes.LastIndexByte(before, '\n')
		found = last >= 0
		start = from + int64(last+1)
	}
	return bufio.NewReader(io.NewSectionReader(r.in, start-r.taken, r.Span().To-start)), start, nil
}

// Taken measures the first lines of a file.
type Taken struct {
	Lines int
	Bytes int64
}

// Take passes a file to use, and then deletes the lines that use has taken, unless it fails. Calls of Take and Move take
// turns, so no line is taken twice. Lines may be appended meanwhile.
func (d *Dir) Take(ctx context.Context, id string, use func(*Reader) (Taken, error)) error {
	select {
	case d.taking <- struct{}{}:
		defer func() { <-d.taking }()
	case <-ctx.Done():
		return ctx.Err()
	}
	r, err := d.Open(id)
	if err != nil {
		return err
	}
	defer r.Close()
	taken, err := use(r)
	if err != nil {
		return err
	}
	return d.removeTaken(r, taken)
}

func (d *Dir) removeTaken(r *Reader, taken Taken) error {
	d.changing.Lock()
	defer d.changing.Unlock()
	f, err := d.find(r.id)
	if err != nil {
		return err
	}
	if taken.Bytes == f.intact {
		if err := helddir.Remove(f.Path); err != nil {
			return err
		}
		d.record(File{Path: f.Path})
		return atomicfile.SyncDir(d.path)
	}
	if taken.Bytes == 0 {
		return nil
	}
	if r.unterminated && taken.Bytes == r.intact {
		taken.Bytes++ // Append has added the newline
	}
	if err := replace(f.Path, io.NewSectionReader(r.in, taken.Bytes, f.intact-taken.Bytes)); err != nil {
		return err
	}
	f.Events -= taken.Lines
	f.taken += taken.Bytes
	f.intact -= taken.Bytes
	d.recordWritten(f)
	return atomicfile.SyncDir(d.path)
}

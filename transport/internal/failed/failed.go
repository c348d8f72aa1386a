// Package failed keeps the events that receivers could not take, as lines in one file for each receiver and kind. The files
// belong to the operator, who may move, edit or delete them at any time, so none stays open.
package failed

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"floe/cluster/atomicfile"
	"floe/cluster/helddir"
)

// Dir is the directory of those files. It is safe for concurrent use. Path, Files and Bytes do not touch the disk.
type Dir struct {
	path string // empty if there is no spool

	taking   chan struct{} // a lock that Take and Move hold; it comes before changing
	changing sync.Mutex    // held while a file is checked, appended to or deleted

	mu       sync.Mutex
	files    map[string]File
	bytes    int64 // of all files
	measured time.Time
}

// File describes a file as it was last seen.
type File struct {
	Path   string
	Events int
	// For is from the first line.
	For Addressee

	id           string // see [Span]
	taken        int64  // the bytes that were removed from its start under this id
	modified     int64  // in Unix nanoseconds
	size         int64
	intact       int64 // the size without a line that a crash has torn
	unterminated bool  // the last intact line has no newline
}

// Addressee has the fields of a line that name its receiver. Lines from before cluster version 8 have only a topic.
type Addressee struct{ Topic, Subscriber, Link string }

func addresseeOf(lines []byte) (a Addressee) {
	first, _, _ := bytes.Cut(lines, newline)
	_ = json.Unmarshal(first, &a) // a damaged line names no receiver
	return a
}

// In returns the directory within a spool.
func In(spool string) *Dir {
	d := &Dir{files: map[string]File{}, taking: make(chan struct{}, 1)}
	if spool != "" {
		d.path = filepath.Join(spool, "failed")
		if absolute, err := filepath.Abs(d.path); err == nil { // the operator does not know the working directory
			d.path = absolute
		}
	}
	return d
}

var unsafeInName = regexp.MustCompile(`^[.-]|[^\w.-]`)

// Path returns the file of a subscriber or link. Its name needs no quotes in a shell.
func (d *Dir) Path(topic, receiver string) string {
	return filepath.Join(d.path, fmt.Sprintf("%.80s+%.80s+%08x.jsonl", unsafeInName.ReplaceAllString(topic, "_"),
		unsafeInName.ReplaceAllString(receiver, "_"), crc32.ChecksumIEEE([]byte(topic+"\x00"+receiver))))
}

// Load finds the files of earlier processes.
func (d *Dir) Load() error {
	if _, err := os.Stat(d.path); err != nil {
		return nil // the spool reports its own faults
	}
	entries, err := os.ReadDir(d.path)
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".jsonl.tmp") {
			_ = helddir.Remove(filepath.Join(d.path, e.Name())) // left by a crash in replace; the original is complete
		}
		if filepath.Ext(e.Name()) == ".jsonl" {
			_, _ = d.refresh(filepath.Join(d.path, e.Name())) // a file that cannot be read is listed too
		}
	}
	return err
}

// Files returns the files that are not empty.
func (d *Dir) Files() []File {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Collect(maps.Values(d.files))
}

// Measure notices what the operator has changed, and returns the size of all files.
func (d *Dir) Measure() (bytes int64) {
	d.changing.Lock()
	defer d.changing.Unlock()
	for _, known := range d.Files() {
		_, _ = d.refresh(known.Path) // after an error, its last size counts
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	d.measured = time.Now()
	return d.bytes
}

// measureEvery is how long [Dir.MeasureIfDue] may overlook the operator's changes.
const measureEvery = 500 * time.Millisecond

// MeasureIfDue is [Dir.Measure] for frequent calls.
func (d *Dir) MeasureIfDue() (bytes int64) {
	d.mu.Lock()
	bytes, due := d.bytes, time.Since(d.measured) >= measureEvery
	d.mu.Unlock()
	if due {
		return d.Measure()
	}
	return bytes
}

// Bytes returns the size of all files as they were last seen.
func (d *Dir) Bytes() int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.bytes
}

func (d *Dir) refresh(path string) (File, error) {
	d.mu.Lock()
	f := d.files[path]
	d.mu.Unlock()
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		f, err = File{}, nil
	case err == nil:
		f, err = f.updated(path, info)
	}
	f.Path = path
	d.record(f)
	return f, err
}

// updated scans a file again if the operator has changed it, or if the last scan found nothing.
func (f File) updated(path string, info fs.FileInfo) (File, error) {
	edited := info.Size() != f.size || info.ModTime().UnixNano() != f.modified
	if !edited && f.Events > 0 {
		return f, nil
	}
	next, err := scan(path)
	next.size = info.Size()
	next.modified = info.ModTime().UnixNano()
	next.id = f.id
	if edited {
		next.id = rand.Text()
	}
	return next, err
}

// recordWritten records a file that this process has just written, so that the change does not count as an edit.
func (d *Dir) recordWritten(f File) {
	f.id = cmp.Or(f.id, rand.Text())
	f.size = f.intact
	if info, err := os.Stat(f.Path); err == nil {
		f.modified = info.ModTime().UnixNano()
	}
	d.record(f)
}

func (d *Dir) record(f File) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.bytes += f.size - d.files[f.Path].size
	if f.size == 0 {
		delete(d.files, f.Path)
	} else {
		d.files[f.Path] = f
	}
}

func scan(path string) (f File, err error) {
	in, err := os.Open(path)
	if err != nil {
		return f, err
	}
	defer in.Close()
	for lines := bufio.NewReader(in); err == nil; {
		var line []byte
		line, err = lines.ReadBytes('\n')
		if err == nil || json.Valid(line) {
			if f.Events == 0 {
				f.For = addresseeOf(line)
			}
			f.Events++
			f.intact += int64(len(line))
			f.unterminated = err != nil
		}
	}
	if err != io.EOF {
		return File{}, err
	}
	return f, nil
}

// Append adds lines to a file, and returns once they would survive a crash.
func (d *Dir) Append(path string, line []byte) error {
	d.changing.Lock()
	defer d.changing.Unlock()
	events := bytes.Count(line, newline)
	if err := helddir.MkdirAll(d.path, 0o700); err != nil {
		return err
	}
	f, err := d.refresh(path)
	if err == nil && f.intact < f.size {
		err = os.Truncate(path, f.intact) // the event of a torn line has stayed in its backlog
	}
	if err != nil {
		return err
	}
	if f.unterminated {
		line = slices.Concat(newline, line)
	}
	out, err := helddir.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	_, err = out.Write(line)
	if err := errors.Join(err, out.Sync(), out.Close(), atomicfile.SyncDir(d.path), atomicfile.SyncDir(filepath.Dir(d.path))); err != nil {
		return err
	}
	if f.Events == 0 {
		f.For = addresseeOf(line)
	}
	f.Events += events
	f.intact += int64(len(line))
	f.unterminated = false
	d.recordWritten(f)
	return nil
}

package failed

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
)

// pieceBytes is the size from which Move sends the lines that it has read.
const pieceBytes = 128 << 10

var (
	newline    = []byte("\n")
	errChanged = errors.New("a file of failed events changed while it was being moved")
)

// Named returns the path for a name that [Dir.Move] gave on another node.
func (d *Dir) Named(name string) string { return filepath.Join(d.path, filepath.Base(name)+".jsonl") }

// Move passes the lines of each file to send, and then deletes the file. It returns the number of events in the deleted
// files. After an error, the next call sends that file again from its start.
func (d *Dir) Move(send func(name string, lines []byte) error) (events int, err error) {
	d.Measure()
	for _, f := range d.Files() {
		if err := f.sendLines(send); err != nil {
			return events, err
		}
		if err := d.removeUnchanged(f); err != nil {
			return events, err
		}
		events += f.Events
	}
	return events, nil
}

func (f File) sendLines(send func(name string, lines []byte) error) error {
	in, err := os.Open(f.Path)
	if err != nil {
		return err
	}
	defer in.Close()
	name := filepath.Base(f.Path[:len(f.Path)-len(filepath.Ext(f.Path))])
	var piece []byte
	for lines, left := bufio.NewReader(in), f.Events; left > 0; left-- {
		line, err := lines.ReadBytes('\n')
		if err != nil && err != io.EOF {
			return err
		}
		piece = append(append(piece, bytes.TrimSuffix(line, newline)...), '\n')
		if len(piece) < pieceBytes && left > 1 {
			continue
		}
		if err := send(name, piece); err != nil {
			return err
		}
		piece = nil
	}
	return nil
}

func (d *Dir) removeUnchanged(f File) error {
	d.changing.Lock()
	defer d.changing.Unlock()
	if now, err := d.refresh(f.Path); err != nil || now != f {
		return errors.Join(errChanged, err)
	}
	if err := os.Remove(f.Path); err != nil {
		return err
	}
	d.record(File{Path: f.Path})
	return nil
}

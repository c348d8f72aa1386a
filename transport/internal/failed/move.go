package failed

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"

	"floe/cluster/helddir"
)

// pieceBytes is the size from which Move sends the lines that it has read.
const pieceBytes = 128 << 10

var (
	newline    = []byte("\n")
	errChanged = errors.New("a file of failed events changed while it was being moved")
)

// Named returns the path for a name that [Dir.Move] gave on another node.
func (d *Dir) Named(name string) string { return filepath.Join(d.path, filepath.Base(name)+".jsonl") }

// Move passes the lines of each file to send, and then deletes the file. After an error it deletes only the lines that
// send has accepted, so that the next call continues behind them. It returns the number of deleted events.
func (d *Dir) Move(send func(name string, lines []byte) error) (events int, err error) {
	d.taking <- struct{}{}
	defer func() { <-d.taking }()
	d.Measure()
	for _, f := range d.Files() {
		sent, moveErr := f.sendLines(send)
		if moveErr == nil {
			moveErr = d.removeUnchanged(f)
		}
		if moveErr == nil {
			events += f.Events
			continue
		}
		if err := d.removePrefix(f.Path, sent); err != nil {
			return events, fmt.Errorf("%w; the lines that were sent stay too: %w", moveErr, err)
		}
		return events + sent.events, moveErr
	}
	return events, nil
}

// prefix identifies the first lines of a file.
type prefix struct {
	events   int
	checksum uint32
}

func (p *prefix) add(lines []byte) {
	p.events += bytes.Count(lines, newline)
	p.checksum = crc32.Update(p.checksum, crc32.IEEETable, lines)
}

// readLine returns the next line with a newline, which the last line of a file may lack.
func readLine(lines *bufio.Reader) ([]byte, error) {
	line, err := lines.ReadBytes('\n')
	if err == io.EOF {
		return append(line, '\n'), nil
	}
	return line, err
}

func (f File) sendLines(send func(name string, lines []byte) error) (sent prefix, err error) {
	in, err := os.Open(f.Path)
	if err != nil {
		return sent, err
	}
	defer in.Close()
	name := filepath.Base(f.Path[:len(f.Path)-len(filepath.Ext(f.Path))])
	var piece []byte
	for lines, left := bufio.NewReader(in), f.Events; left > 0; left-- {
		line, err := readLine(lines)
		if err != nil {
			return sent, err
		}
		piece = append(piece, line...)
		if len(piece) < pieceBytes && left > 1 {
			continue
		}
		if err := send(name, piece); err != nil {
			return sent, err
		}
		sent.add(piece)
		piece = nil
	}
	return sent, nil
}

// removePrefix deletes the first lines of a file, unless the operator has changed them.
func (d *Dir) removePrefix(path string, sent prefix) error {
	if sent.events == 0 {
		return nil
	}
	d.changing.Lock()
	defer d.changing.Unlock()
	in, err := os.Open(path)
	if err != nil {
		return err
	}
	defer in.Close()
	lines := bufio.NewReader(in)
	var found prefix
	for range sent.events {
		line, err := readLine(lines)
		if err != nil {
			return err
		}
		found.add(line)
	}
	if found != sent {
		return errChanged
	}
	if err := replace(path, lines); err != nil {
		return err
	}
	_, _ = d.refresh(path) // a file that cannot be read is listed too
	return nil
}

// replace changes the content of a file atomically. A crash may bring the old content back.
func replace(path string, content io.Reader) error {
	out, err := helddir.OpenFile(path+".tmp", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	defer helddir.Remove(out.Name())
	_, err = io.Copy(out, content)
	if err := errors.Join(err, out.Sync(), out.Close()); err != nil {
		return err
	}
	return helddir.Rename(out.Name(), path)
}

func (d *Dir) removeUnchanged(f File) error {
	d.changing.Lock()
	defer d.changing.Unlock()
	if now, err := d.refresh(f.Path); err != nil || now != f {
		return errors.Join(errChanged, err)
	}
	if err := helddir.Remove(f.Path); err != nil {
		return err
	}
	d.record(File{Path: f.Path})
	return nil
}

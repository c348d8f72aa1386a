package latest

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"floe/cluster/atomicfile"
	"floe/cluster/helddir"
)

// The entries of a data directory.
const (
	directoryName = "values"
	// damagedPrefix and a time name that directory once it is set aside.
	damagedPrefix = directoryName + "-damaged-"
	// wholeFileName is the file of v0.16.0, which deletes it at each start. This release keeps an empty one there, and so learns
	// that its files have missed the changes during a downgrade.
	wholeFileName = "latest-values"
)

var errDowngraded = errors.New("v0.16.0 has run since they were written, or the file " + wholeFileName + " was deleted")

// directory implements [disk]. It is the path of a data directory.
type directory string

func (d directory) path(name ...string) string {
	return filepath.Join(append([]string{string(d), directoryName}, name...)...)
}

func (d directory) wholeFile() string { return filepath.Join(string(d), wholeFileName) }

func (d directory) pathOf(file uint64) string { return d.path(fmt.Sprintf("%08d", file)) }

// list returns the numbers of the files in order.
func (d directory) list() (files []uint64, err error) {
	entries, err := os.ReadDir(d.path())
	for _, e := range entries {
		if number, err := strconv.ParseUint(e.Name(), 10, 63); err == nil && d.pathOf(number) == d.path(e.Name()) {
			files = append(files, number)
		}
	}
	slices.Sort(files)
	return files, err
}

// read returns what the files have. If they cannot be used, it sets them aside, and returns no values.
func (d directory) read() found {
	f, err := d.readAll()
	if err == nil {
		return f
	}

	f = found{saved: newSaved(), lastFile: f.lastFile}
	aside := filepath.Join(string(d), damagedPrefix+time.Now().UTC().Format("20060102T150405.000Z"))
	where := "they were moved to " + aside
	if moveErr := errors.Join(helddir.Rename(d.path(), aside), atomicfile.SyncDir(string(d))); moveErr != nil {
		f.exists = true
		where = fmt.Sprintf("they cannot be moved either (%v)", moveErr)
	}
	f.damage = fmt.Sprintf("the saved latest values cannot be used (%v), so this node has only those of the other nodes; %s; "+
		"have the publishers send their state again if no other node had it", err, where)
	return f
}

func (d directory) readAll() (found, error) {
	f := found{saved: newSaved()}
	files, err := d.list()
	f.exists = !errors.Is(err, fs.ErrNotExist)
	if err != nil && f.exists {
		return f, err
	}
	if len(files) > 0 {
		f.lastFile = files[len(files)-1]
	}

	whole, err := os.ReadFile(d.wholeFile())
	isMarked := err == nil && bytes.Equal(whole, emptyWholeFile)
	switch {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return f, err
	case err == nil && !isMarked: // other files can only be from before a downgrade
		f.exists = true
		f.lastFile++
		files = []uint64{f.lastFile}
		if err := d.adoptWholeFile(f.lastFile); err != nil {
			return f, err
		}
	}

	for _, file := range files {
		content, err := os.ReadFile(d.pathOf(file))
		if err != nil {
			return f, err
		}
		if !isMarked && file == f.lastFile && !bytes.HasPrefix(content, []byte(wholeFileMagic)) {
			return f, errDowngraded
		}
		if err := f.addFile(content); err != nil {
			return f, fmt.Errorf("%s: %w", d.pathOf(file), err)
		}
	}
	return f, nil
}

// adoptWholeFile gives the file of v0.16.0 a number.
func (d directory) adoptWholeFile(file uint64) error {
	if err := d.create(); err != nil {
		return err
	}
	if err := helddir.Rename(d.wholeFile(), d.pathOf(file)); err != nil {
		return err
	}
	return errors.Join(atomicfile.SyncDir(d.path()), atomicfile.SyncDir(string(d)))
}

// mark puts the empty file of v0.16.0 in place.
func (d directory) mark() error {
	if _, err := os.Stat(d.wholeFile()); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return atomicfile.Write(d.wholeFile(), emptyWholeFile)
}

func (d directory) create() error {
	err := helddir.Mkdir(d.path(), 0o700)
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return atomicfile.SyncDir(string(d))
}

func (d directory) append(file uint64, isNew bool, write func(io.Writer) error) error {
	flags := os.O_WRONLY | os.O_APPEND
	if isNew {
		flags |= os.O_CREATE | os.O_EXCL
		if err := cmp.Or(d.create(), d.mark()); err != nil {
			return err
		}
	}
	f, err := helddir.OpenFile(d.pathOf(file), flags, 0o600)
	if err != nil {
		return err
	}

	buffered := bufio.NewWriter(f)
	if err := cmp.Or(write(buffered), buffered.Flush(), f.Sync(), f.Close()); err != nil || !isNew {
		return err
	}
	return atomicfile.SyncDir(d.path())
}

// removeBefore begins with the oldest file, so that a crash leaves no file without the later ones.
func (d directory) removeBefore(file uint64) error {
	files, err := d.list()
	if err != nil {
		return err
	}

	for _, former := range files {
		if former >= file {
			break
		}
		if err := errors.Join(helddir.Remove(d.pathOf(former)), atomicfile.SyncDir(d.path())); err != nil {
			return err
		}
	}
	return nil
}

func (d directory) clear() error {
	return errors.Join(helddir.RemoveAll(d.path()), helddir.RemoveAll(d.wholeFile()), atomicfile.SyncDir(string(d)))
}

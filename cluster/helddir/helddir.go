// Package helddir keeps a process from writing into a directory that it has not opened.
//
// A node names its files by their paths. If a volume is mounted over its directory, or a link is repointed, those paths
// lead to files that the node has never read, and a write would destroy them. So a node holds its directories open with
// [Hold], and each write first compares them with their paths in [Check]. A moment remains between the comparison and the
// write. os.Root would close that gap, but it refuses links that leave the directory, and the node would still have to
// learn that it runs on the wrong data.
//
// The held directories belong to the process, as its mounts do. Paths outside them are not checked.
package helddir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
)

// ReplacedError means that the path of a held directory leads to another directory, which has a node's files.
type ReplacedError struct{ Path string }

func (e *ReplacedError) Error() string {
	return fmt.Sprintf("%s is no longer the directory that this node has opened, and has a node's files", e.Path)
}

// Config describes a directory to hold.
type Config struct {
	// Path may be relative. The paths that are checked begin with it, or with its absolute form.
	Path string
	// IsNodeEntry reports whether an entry with that name holds a node's data. A replacement without such files is
	// accepted, because a write destroys nothing there.
	IsNodeEntry func(name string) bool
	// OnReplaced is called by each check that fails with the error, in the goroutine that was about to write.
	OnReplaced func(*ReplacedError)
}

// Dir is a held directory. It is safe for concurrent use.
type Dir struct {
	config Config
	// path is absolute, because a volume that is mounted over the working directory changes no relative path until the
	// next start.
	path string
	// first is the directory that was opened first, and stays valid because a volume can return. latest is the newest
	// replacement that was accepted.
	first, latest atomic.Pointer[opened]

	// accepting is held while a replacement is read, so that no goroutine finds the files that another one has just
	// written there.
	accepting sync.Mutex
	released  atomic.Bool
}

// opened is a directory with a descriptor, which keeps the file system from giving its inode to another one.
type opened struct {
	file *os.File
	info fs.FileInfo
}

func open(path string) (*opened, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	info, err := file.Stat()
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return &opened{file, info}, nil
}

func (o *opened) is(info fs.FileInfo) bool { return o != nil && os.SameFile(o.info, info) }

func (o *opened) close() {
	if o != nil {
		o.file.Close()
	}
}

// held lists the directories of the process, the inner ones first. The list is replaced, never changed.
var held struct {
	sync.Mutex
	dirs []*Dir
}

// Hold opens a directory until [Dir.Release]. Call it before anything is read from there. If the directory is missing or
// cannot be opened, the first one that appears counts as a replacement.
func Hold(config Config) *Dir {
	absolute, _ := filepath.Abs(config.Path) // empty if the working directory is gone
	d := &Dir{config: config, path: cmp.Or(absolute, config.Path)}
	if first, err := open(d.path); err == nil { // the user of the directory reports why it is unusable
		d.first.Store(first)
	}

	held.Lock()
	defer held.Unlock()
	held.dirs = append(slices.Clone(held.dirs), d)
	slices.SortStableFunc(held.dirs, func(a, b *Dir) int { return len(b.path) - len(a.path) })
	return d
}

// Release ends the checks of the directory. It does not wait for one that hangs with its disk.
func (d *Dir) Release() {
	held.Lock()
	held.dirs = slices.DeleteFunc(slices.Clone(held.dirs), func(other *Dir) bool { return other == d })
	held.Unlock()

	d.released.Store(true)
	d.close()
}

func (d *Dir) close() {
	d.first.Swap(nil).close()
	d.latest.Swap(nil).close()
}

// Check returns an error if path must not be written, because it is in a held directory that was replaced. That is a
// *[ReplacedError], or the reason why the replacement cannot be read. Check can hang with the disk.
func Check(path string) error {
	held.Lock()
	dirs := held.dirs
	held.Unlock()

	var unknown []*Dir
	for _, d := range dirs {
		if !d.contains(path) {
			continue
		}
		info, err := os.Stat(d.path)
		if err != nil { // the write reports that, unless it creates the directory in an outer one
			continue
		}
		if d.knows(info) {
			break // the write stays in this directory, whatever has become of the outer ones
		}
		unknown = append(unknown, d)
	}

	for _, d := range slices.Backward(unknown) {
		if err := d.accept(); err != nil {
			return err
		}
	}
	return nil
}

// Hidden reports whether the path no longer leads to the directory that was opened first.
func (d *Dir) Hidden() bool {
	first := d.first.Load()
	info, err := os.Stat(d.path)
	if err != nil {
		return first != nil && errors.Is(err, fs.ErrNotExist)
	}
	return first != nil && !first.is(info)
}

func (d *Dir) contains(path string) bool {
	dir := d.config.Path
	if filepath.IsAbs(path) {
		dir = d.path
	}
	inside, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(inside)
}

func (d *Dir) knows(info fs.FileInfo) bool {
	return d.first.Load().is(info) || d.latest.Load().is(info)
}

// accept holds the directory that is at the path now, unless it has a node's files.
func (d *Dir) accept() error {
	d.accepting.Lock()
	defer d.accepting.Unlock()
	now, err := open(d.path)
	if err != nil {
		return err
	}
	if d.knows(now.info) {
		return now.file.Close()
	}

	used, err := d.hasNodeFiles()
	if err != nil || d.released.Load() {
		return errors.Join(err, now.file.Close())
	}
	if used {
		now.close()
		replaced := &ReplacedError{d.path}
		d.config.OnReplaced(replaced)
		return replaced
	}

	if !d.first.CompareAndSwap(nil, now) {
		d.latest.Swap(now).close()
	}
	if d.released.Load() {
		d.close()
	}
	return nil
}

// hasNodeFiles reports whether one of a node's entries is a file, or a directory with a file somewhere in it.
func (d *Dir) hasNodeFiles() (found bool, err error) {
	entries, err := os.ReadDir(d.path)
	for _, entry := range entries {
		if err != nil || found {
			break
		}
		if !d.config.IsNodeEntry(entry.Name()) {
			continue
		}
		err = filepath.WalkDir(filepath.Join(d.path, entry.Name()), func(_ string, e fs.DirEntry, err error) error {
			if err == nil && e.Type().IsRegular() {
				found = true
				return fs.SkipAll
			}
			return err
		})
	}
	return found, err
}

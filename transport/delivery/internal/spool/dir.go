package spool

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"

	"floe/cluster/helddir"
)

// FS is the directory of a spool. It is safe for concurrent use. A crash may undo any change of a file until File.Sync,
// and any creation, renaming or removal until SyncDir.
type FS interface {
	// Path returns the name of a file as messages show it.
	Path(name string) string
	// Lock creates the directory if it is missing, and excludes other processes. It may be called repeatedly.
	Lock() error
	Unlock()
	// List returns the size of each file, or fs.ErrNotExist if the directory is missing.
	List() (map[string]int64, error)
	// Open takes the flags of os.OpenFile.
	Open(name string, flag int) (File, error)
	// Rename creates the subdirectory that the new name may have.
	Rename(from, to string) error
	Remove(name string) error
	SyncDir() error
	// SyncAll syncs all files and the directory. It may return errors.ErrUnsupported.
	SyncAll() error
	Usage() (Usage, error)
}

// File is an open file of an [FS].
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	// Sync makes the content durable. After a failure, only what is written again can become durable.
	Sync() error
	// StartWriteback and AwaitWriteback pace a writer, and make nothing durable. An error counts as a failed Sync. evict
	// also frees the page cache of the range.
	StartWriteback()
	AwaitWriteback(offset, size int64, evict bool) error
}

// Usage describes a file system. Files is 0 if it has no fixed number of inodes.
type Usage struct{ Bytes, FreeBytes, Files, FreeFiles int64 }

// Dir returns the directory at path. Its parent must exist.
func Dir(path string) FS { return &dir{path: path} }

type dir struct {
	path string

	mu     sync.Mutex // may be held during disk operations
	locked *os.File   // nil until the directory exists
}

type file struct{ *os.File }

func (d *dir) Path(name string) string { return filepath.Join(d.path, name) }

func (d *dir) Lock() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch err := helddir.Mkdir(d.path, 0o700); {
	case err == nil:
		d.unlock() // an existing lock is on a directory that was deleted
		if err := syncPath(filepath.Dir(d.path)); err != nil {
			_ = os.Remove(d.path) // so that the next attempt creates and syncs it again
			return err
		}
	case !errors.Is(err, fs.ErrExist):
		return err
	case d.locked != nil:
		return nil
	}
	f, err := os.Open(d.path)
	if err != nil {
		return err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); errors.Is(err, syscall.EWOULDBLOCK) {
		f.Close()
		return fmt.Errorf("%s is in use by another process", d.path)
	}
	d.locked = f
	return nil
}

func (d *dir) Unlock() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.unlock()
}

func (d *dir) unlock() {
	if d.locked != nil {
		d.locked.Close()
		d.locked = nil
	}
}

func (d *dir) List() (map[string]int64, error) {
	entries, err := os.ReadDir(d.path)
	if err != nil {
		return nil, err
	}
	sizes := make(map[string]int64, len(entries))
	for _, entry := range entries {
		switch info, err := entry.Info(); {
		case err == nil:
			sizes[entry.Name()] = info.Size()
		case !errors.Is(err, fs.ErrNotExist):
			return nil, err
		}
	}
	return sizes, nil
}

// Open avoids os.OpenFile, whose attempt to add the file to the poller costs several system calls per write and sync.
func (d *dir) Open(name string, flag int) (File, error) {
	path := d.Path(name)
	if err := helddir.Check(path); err != nil {
		return nil, err
	}

	for {
		switch fd, err := syscall.Open(path, flag|syscall.O_CLOEXEC, 0o600); {
		case err == nil:
			return file{os.NewFile(uintptr(fd), path)}, nil
		case !errors.Is(err, syscall.EINTR):
			return nil, &os.PathError{Op: "open", Path: path, Err: err}
		}
	}
}

func (d *dir) Rename(from, to string) error {
	if parent := filepath.Dir(to); parent != "." {
		if err := helddir.MkdirAll(d.Path(parent), 0o700); err != nil {
			return err
		}
	}
	return helddir.Rename(d.Path(from), d.Path(to))
}

func (d *dir) Remove(name string) error { return helddir.Remove(d.Path(name)) }

// SyncDir needs no new descriptor, so that the manifest can be deleted when the process has run out of them.
func (d *dir) SyncDir() error {
	if locked := d.descriptor(); locked != nil {
		return locked.Sync()
	}
	return syncPath(d.path)
}

func (d *dir) descriptor() *os.File {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.locked
}

func (d *dir) Usage() (Usage, error) {
	var st syscall.Statfs_t
	err := syscall.Statfs(d.path, &st)
	if errors.Is(err, fs.ErrNotExist) {
		err = syscall.Statfs(filepath.Dir(d.path), &st)
	}
	if err != nil {
		return Usage{}, fmt.Errorf("free space of %s: %w", d.path, err)
	}
	block := statfsUnit(&st)
	return Usage{int64(st.Blocks) * block, int64(st.Bavail) * block, int64(st.Files), int64(st.Ffree)}, nil
}

func syncPath(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	return f.Sync()
}

// unlessMissing returns nil if err means that a file does not exist, and otherwise err.
func unlessMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil
	}
	return err
}

// Package atomicfile replaces files so that neither a reader nor a crash sees partial content.
package atomicfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"floe/cluster/helddir"
)

// Replace durably creates or replaces the file at path with what write puts into a temporary file. That file has mode
// 0600, and write may change its mode and owner. Several processes may replace the same file at once.
func Replace(path string, write func(*os.File) error) error {
	return replace(path, write, (*os.File).Sync)
}

// Write is Replace for content that is in memory.
func Write(path string, content []byte) error {
	return Replace(path, func(f *os.File) error {
		_, err := f.Write(content)
		return err
	})
}

// SyncDir makes the directory entries of dir durable.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

func replace(path string, write, sync func(*os.File) error) error {
	if err := helddir.Check(path); err != nil {
		return err
	}
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*.tmp")
	if err != nil {
		return withPath(path, err)
	}
	defer os.Remove(f.Name()) // fails harmlessly after the rename
	defer f.Close()
	if err := write(f); err != nil {
		return withPath(path, err)
	}
	if err := errors.Join(sync(f), f.Close()); err != nil {
		return withPath(path, err)
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return withPath(path, err)
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer dir.Close()
	return sync(dir)
}

// withPath makes an error name path, because the user does not know the temporary file.
func withPath(path string, err error) error {
	var file *fs.PathError
	var link *os.LinkError
	switch {
	case errors.As(err, &file):
		return &fs.PathError{Op: file.Op, Path: path, Err: file.Err}
	case errors.As(err, &link):
		return &fs.PathError{Op: link.Op, Path: path, Err: link.Err}
	}
	return err
}

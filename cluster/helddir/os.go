package helddir

import (
	"io/fs"
	"os"
)

// OpenFile is os.OpenFile after a [Check].
func OpenFile(path string, flag int, mode fs.FileMode) (*os.File, error) {
	if err := Check(path); err != nil {
		return nil, err
	}
	return os.OpenFile(path, flag, mode)
}

// Mkdir is os.Mkdir after a [Check].
func Mkdir(path string, mode fs.FileMode) error { return makeDir(os.Mkdir, path, mode) }

// MkdirAll is os.MkdirAll after a [Check].
func MkdirAll(path string, mode fs.FileMode) error { return makeDir(os.MkdirAll, path, mode) }

// makeDir checks twice, so that a held directory that it creates again is accepted before it gets any file.
func makeDir(create func(string, fs.FileMode) error, path string, mode fs.FileMode) error {
	if err := Check(path); err != nil {
		return err
	}
	if err := create(path, mode); err != nil {
		return err
	}
	return Check(path)
}

// Rename is os.Rename after a [Check] of the new path.
func Rename(from, to string) error {
	if err := Check(to); err != nil {
		return err
	}
	return os.Rename(from, to)
}

// Remove is os.Remove after a [Check].
func Remove(path string) error {
	if err := Check(path); err != nil {
		return err
	}
	return os.Remove(path)
}

// RemoveAll is os.RemoveAll after a [Check].
func RemoveAll(path string) error {
	if err := Check(path); err != nil {
		return err
	}
	return os.RemoveAll(path)
}

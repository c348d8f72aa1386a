// Package outfile writes the files that a command produces, so that an error leaves no partial file.
package outfile

import (
	"cmp"
	"io"
	"os"
	"path/filepath"

	"floe/cluster/atomicfile"
	"floe/cluster/logstore"
)

// Replace creates or replaces a file by writing and syncing a temporary file, then renaming it.
func Replace(path string, write func(io.Writer) error) error {
	return atomicfile.Replace(path, func(f *os.File) error { return write(f) })
}

// Create creates a file that only its owner can read. It calls write only if the file did not exist, and leaves no
// file after an error.
func Create(path string, write func(io.Writer) error) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if err := cmp.Or(write(f), f.Sync(), f.Close()); err != nil {
		_ = os.Remove(path) // best effort
		return err
	}
	return logstore.SyncDir(filepath.Dir(path))
}

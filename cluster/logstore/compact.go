package logstore

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"go.etcd.io/bbolt"

	"floe/cluster/helddir"
)

// bbolt never shrinks its file, and writes its free list with each commit. A log that was once large therefore slows
// every later append (sixfold after 300 MB), so floe rewrites a file that is mostly free.
const (
	// compactFree is the minimum free space for compaction: 8192 pages, whose free list takes 64 KiB.
	compactFree = 32 << 20
	// compactLive is the most live data that is copied while the node runs, because appends wait for the copy.
	compactLive = 64 << 20
	// compactTx limits the memory used by one transaction of the copy.
	compactTx = 8 << 20
)

// worthCompacting reports whether at least three quarters of a file, and at least compactFree bytes, are free.
func worthCompacting(size, free int64) bool {
	return free >= compactFree && free >= 3*(size-free)
}

// compact replaces the closed database at path with a copy without free pages. The old file stays until the copy is
// complete and synced. It is still in place after any error except a *renameError.
func compact(path string) error {
	if err := helddir.Check(path); err != nil {
		return err
	}

	tmp := path + tmpSuffix
	err := copyDatabase(tmp, path)
	if err == nil {
		err = helddir.Rename(tmp, path)
	}
	if err != nil {
		_ = helddir.Remove(tmp) // on failure, the next start removes it
		return fmt.Errorf("compact %s: %w", path, err)
	}
	if err := SyncDir(filepath.Dir(path)); err != nil {
		return &renameError{err}
	}
	return nil
}

// renameError means that the rename could not be synced, so a crash could leave either file.
type renameError struct{ error }

func (e *renameError) Unwrap() error { return e.error }

func copyDatabase(to, from string) error {
	if err := removeIfExists(to); err != nil {
		return err
	}
	return protect(func() error {
		src, err := bbolt.Open(from, 0, &bbolt.Options{ReadOnly: true, PreLoadFreelist: true, Timeout: lockWait})
		if err != nil {
			return err
		}
		defer src.Close()
		dst, err := bbolt.Open(to, 0o600, &bbolt.Options{Timeout: lockWait, FreelistType: bbolt.FreelistMapType})
		if err != nil {
			return err
		}
		return errors.Join(bbolt.Compact(dst, src, compactTx), dst.Sync(), dst.Close())
	})
}

func removeIfExists(path string) error {
	if err := helddir.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

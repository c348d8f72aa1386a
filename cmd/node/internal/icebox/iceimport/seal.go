package iceimport

import (
	"context"
	"encoding/binary"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"floe/cluster/wake"
)

// An LMDB program locks the first byte of lock.mdb. If it gets an exclusive lock, it is alone, and initializes that file.
// Otherwise it takes a shared lock, and fails unless the file begins with LMDB's magic number and its own format.
const (
	lmdbLockFile = "lock.mdb"
	lmdbMagic    = 0xBEEFC0DE
	// sealText stands where the format is expected.
	sealText = "\nfloe has the current state; back it up with floe backup\n"
)

// Seal makes LMDB programs such as icestormdb fail on the database, until ctx ends or the process does. A backup job would
// otherwise go on saving the state from before the import. It changes nothing that outlasts it, so IceStorm can return
// without a further step. While another program has the database open, Seal waits.
func (s *Source) Seal(ctx context.Context) error {
	database, err := os.Stat(s.file())
	if errors.Is(err, fs.ErrNotExist) { // icestormdb fails anyway
		return nil
	} else if err != nil {
		return err
	}
	f, err := openLockFile(filepath.Join(s.Dir, lmdbLockFile), database)
	if err != nil {
		return err
	}
	defer f.Close()

	for err = lockFirstByte(f, syscall.F_WRLCK); err != nil; err = lockFirstByte(f, syscall.F_WRLCK) {
		if inUse := errors.Is(err, syscall.EAGAIN) || errors.Is(err, syscall.EACCES); !inUse {
			return err
		}
		if !wake.After(ctx, 100*time.Millisecond) {
			return nil
		}
	}
	if _, err := f.WriteAt(append(binary.NativeEndian.AppendUint32(nil, lmdbMagic), sealText...), 0); err != nil {
		return err
	}
	if err := lockFirstByte(f, syscall.F_RDLCK); err != nil { // an exclusive lock would make the others hang
		return err
	}
	<-ctx.Done()
	return nil
}

// openLockFile gives a new file the owner of the database, because IceStorm must be able to write it.
func openLockFile(path string, database fs.FileInfo) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, database.Mode().Perm())
	if errors.Is(err, fs.ErrExist) {
		return os.OpenFile(path, os.O_RDWR, 0)
	}
	if owner, known := database.Sys().(*syscall.Stat_t); err == nil && known {
		_ = f.Chown(int(owner.Uid), int(owner.Gid)) // only root can, and only root needs to
	}
	return f, err
}

func lockFirstByte(f *os.File, kind int16) error {
	return syscall.FcntlFlock(f.Fd(), syscall.F_SETLK, &syscall.Flock_t{Type: kind, Len: 1})
}

package spool

import (
	"errors"
	"fmt"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// syncfsReportsErrors reports whether the kernel is Linux 5.8 or later. Before that, syncfs(2) ignored failed writes.
var syncfsReportsErrors = sync.OnceValue(func() bool {
	var name unix.Utsname
	var major, minor int
	if unix.Uname(&name) == nil {
		_, _ = fmt.Sscanf(unix.ByteSliceToString(name.Release[:]), "%d.%d", &major, &minor) // 0.0 if unknown
	}
	return major > 5 || major == 5 && minor >= 8
})

// SyncAll uses the descriptor of the lock, which is older than all writes. A new one would miss an error that another
// process has already been told of.
func (d *dir) SyncAll() error {
	locked := d.descriptor()
	if locked == nil || !syncfsReportsErrors() {
		return errors.ErrUnsupported
	}
	raw, err := locked.SyscallConn()
	if err != nil {
		return err
	}
	if closed := raw.Control(func(fd uintptr) { err = unix.Syncfs(int(fd)) }); closed != nil {
		return closed
	}
	return os.NewSyscallError("syncfs", err)
}

func (f file) StartWriteback() {
	_ = unix.SyncFileRange(int(f.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE) // the next wait or sync reports a failed write
}

// AwaitWriteback has to return a failed write, because the kernel does not report it to a later fsync again.
func (f file) AwaitWriteback(offset, size int64, evict bool) error {
	err := unix.SyncFileRange(int(f.Fd()), offset, size, unix.SYNC_FILE_RANGE_WRITE_AND_WAIT)
	if errors.Is(err, unix.EIO) || errors.Is(err, unix.ENOSPC) {
		return &os.PathError{Op: "sync_file_range", Path: f.Name(), Err: err}
	}
	if evict {
		_ = unix.Fadvise(int(f.Fd()), offset, size, unix.FADV_DONTNEED) // only advice
	}
	return nil
}

// Sync leaves out the file's times. fdatasync(2) covers its size.
func (f file) Sync() error {
	err := unix.Fdatasync(int(f.Fd()))
	for errors.Is(err, unix.EINTR) {
		err = unix.Fdatasync(int(f.Fd()))
	}
	if err != nil {
		return &os.PathError{Op: "sync", Path: f.Name(), Err: err}
	}
	return nil
}

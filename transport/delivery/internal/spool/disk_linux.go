package spool

import (
	"os"

	"golang.org/x/sys/unix"
)

// syncFileSystem syncs all files on the file system of dir.
func syncFileSystem(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	return os.NewSyscallError("syncfs", unix.Syncfs(int(f.Fd())))
}

// The writeback calls only pace the writer, so their errors are ignored.

func startWriteback(f *os.File) {
	_ = unix.SyncFileRange(int(f.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE)
}

// awaitWriteback also frees the range's page cache if evict is set.
func awaitWriteback(f *os.File, offset, size int64, evict bool) {
	_ = unix.SyncFileRange(int(f.Fd()), offset, size, unix.SYNC_FILE_RANGE_WRITE_AND_WAIT)
	if evict {
		_ = unix.Fadvise(int(f.Fd()), offset, size, unix.FADV_DONTNEED)
	}
}

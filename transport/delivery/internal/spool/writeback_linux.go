package spool

import (
	"os"

	"golang.org/x/sys/unix"
)

// These calls only pace the writer, so their errors are ignored: data that did
// not reach the disk fails its checksum.

func startWriteback(f *os.File) {
	_ = unix.SyncFileRange(int(f.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE)
}

// awaitWriteback also frees the file's page cache, which a cgroup is charged for.
func awaitWriteback(f *os.File) {
	_ = unix.SyncFileRange(int(f.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE_AND_WAIT)
	_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
}

package logstore

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"floe/cluster/datadir"
	"floe/cluster/helddir"
	"floe/cluster/internal/owner"
)

// LockedError means that another process is using the data directory.
type LockedError struct {
	// Node is the id of the directory's node, or "" if unknown.
	Node string
	// Dir is the data directory.
	Dir string
	// PID is the process that holds the lock, or 0 if unknown.
	PID int
}

// Error returns InUse followed by advice for the operator.
func (e *LockedError) Error() string {
	return e.InUse() + "; stop that one, or give this node a directory of its own with --data"
}

// InUse describes which process holds the directory.
func (e *LockedError) InUse() string {
	node, holder := "", "another process"
	if e.Node != "" {
		node = fmt.Sprintf("node %q: ", e.Node)
	}
	if e.PID != 0 {
		holder = fmt.Sprintf("process %d", e.PID)
	}
	return fmt.Sprintf("%sdata directory %s is in use by %s", node, e.Dir, holder)
}

// DirLock is an exclusive lock on a data directory.
type DirLock struct {
	file  *os.File
	owner owner.Owner
}

// Lock locks dir until Release is called or the process exits. It returns a *LockedError if dir is already locked.
func Lock(dir string) (*DirLock, error) {
	f, err := helddir.OpenFile(filepath.Join(dir, datadir.Lock), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("lock data directory %s: %w", dir, owner.Explain(dir, err))
	}
	err = syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		pid := readPID(f)
		f.Close()
		id, _ := ReadIdentity(dir) // the node id is optional
		return nil, &LockedError{Node: id.NodeID, Dir: dir, PID: pid}
	}
	if err == nil {
		err = writePID(f)
	}
	if err != nil {
		f.Close()
		return nil, fmt.Errorf("lock data directory %s: %w", dir, err)
	}
	return &DirLock{file: f, owner: owner.Of(dir)}, nil
}

// Release unlocks the directory. It keeps the lock file, because two processes could otherwise lock different files. If
// root holds the lock, Release first gives what root has written to the directory's owner.
func (l *DirLock) Release() error { return errors.Join(l.owner.Restore(), l.file.Close()) }

// RestoreOwner gives dir, and what root has written in it, to the owner of dataDir, if this process runs as root.
func RestoreOwner(dataDir, dir string) error { return owner.Of(dataDir).RestoreOutside(dir) }

func readPID(f *os.File) int {
	b, err := io.ReadAll(io.LimitReader(f, 32))
	if err != nil {
		return 0
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(b)))
	if err != nil {
		return 0
	}
	return pid
}

func writePID(f *os.File) error {
	if err := f.Truncate(0); err != nil {
		return err
	}
	_, err := f.WriteAt([]byte(strconv.Itoa(os.Getpid())+"\n"), 0)
	return err
}

// CheckDir creates dir and its parents with mode 0700 if it is missing. Otherwise it checks that dir is a writable
// directory that is empty or holds floe's data.
func CheckDir(dir string) error {
	info, err := os.Stat(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return makeDir(dir)
	}
	if err != nil {
		return fmt.Errorf("data directory %s: %w", dir, owner.Explain(dir, err))
	}
	if !info.IsDir() {
		return fmt.Errorf("data directory %s: is a file, not a directory", dir)
	}
	if err := checkOurs(dir); err != nil {
		return err
	}
	return checkWritable(dir)
}

// ProbeDir returns an error if [CheckDir] would fail, as far as that is known without writing anything.
func ProbeDir(dir string) error {
	const writeAndSearch = 0o3
	dir = filepath.Clean(dir)
	nearest := dir
	_, err := os.Lstat(nearest)
	for errors.Is(err, fs.ErrNotExist) && nearest != filepath.Dir(nearest) {
		nearest = filepath.Dir(nearest)
		_, err = os.Lstat(nearest)
	}
	switch info, err := os.Stat(nearest); {
	case err != nil:
		return fmt.Errorf("data directory %s: %w", dir, owner.Explain(dir, err))
	case !info.IsDir():
		return fmt.Errorf("data directory %s: is a file, not a directory", dir)
	}
	if err := syscall.Access(nearest, writeAndSearch); err != nil {
		return fmt.Errorf("data directory %s: cannot write to %s: %w", dir, nearest, err)
	}
	if nearest == dir {
		return checkOurs(dir)
	}
	if _, size, err := FreeSpace(nearest); err == nil && size == 0 { // such as /sys, which root may write to
		return fmt.Errorf("data directory %s: the file system of %s stores no files", dir, nearest)
	}
	return nil
}

func makeDir(dir string) error {
	if err := helddir.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("create data directory %s: %w", dir, err)
	}
	return SyncDir(filepath.Dir(filepath.Clean(dir)))
}

// checkOurs rejects a directory that holds only unrelated files, such as a home directory given by mistake.
func checkOurs(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return fmt.Errorf("data directory %s: %w", dir, owner.Explain(dir, err))
	}
	foreign := ""
	for _, e := range entries {
		switch strings.TrimSuffix(e.Name(), tmpSuffix) {
		case datadir.Identity, datadir.Log, datadir.Lock, datadir.Snapshots:
			return nil
		case "lost+found":
		default:
			foreign = e.Name()
		}
	}
	if foreign != "" {
		return fmt.Errorf("data directory %s: holds %q and no floe data; use an empty or a new directory", dir, foreign)
	}
	return nil
}

func checkWritable(dir string) error {
	f, err := helddir.OpenFile(filepath.Join(dir, datadir.Lock), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return fmt.Errorf("data directory %s can't be written: %w", dir, owner.Explain(dir, err))
	}
	return f.Close()
}

// Wipe removes the log and the snapshots of dir, which must not be open. The caller syncs dir.
func Wipe(dir string) error {
	var err error
	for _, name := range datadir.Wipe.Names() {
		err = errors.Join(err, helddir.RemoveAll(filepath.Join(dir, name)))
	}
	return err
}

// FreeSpace returns the bytes available to this process on the file system of dir, and its total size.
func FreeSpace(dir string) (free, size uint64, err error) {
	var s syscall.Statfs_t
	if err := syscall.Statfs(dir, &s); err != nil {
		return 0, 0, fmt.Errorf("free space of %s: %w", dir, err)
	}
	block := uint64(statfsUnit(&s))
	return s.Bavail * block, s.Blocks * block, nil
}

// IsFull reports whether err means that a write found no disk space, or that an open ran out of file descriptors. In
// both cases only that write is lost, so the storage may be reopened later. It returns false for a failed sync, after
// which the disk's contents are unknown.
func IsFull(err error) bool {
	var path *fs.PathError
	if !errors.As(err, &path) || path.Op == "sync" {
		return false
	}
	noFile := errors.Is(path.Err, syscall.EMFILE) || errors.Is(path.Err, syscall.ENFILE)
	return errors.Is(path.Err, syscall.ENOSPC) || noFile && path.Op == "open"
}

// NoRoomError means that a snapshot was not written because the file system has too little free space. The storage
// stays in service.
type NoRoomError struct {
	// Err describes the shortage.
	Err error
}

func (e *NoRoomError) Error() string { return fmt.Sprintf("snapshot not written: %v", e.Err) }

func (e *NoRoomError) Unwrap() error { return e.Err }

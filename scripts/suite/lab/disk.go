package lab

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"floe/scripts/floetest/linux"
)

// ErrNoDisk means that the nodes of this lab have no file systems of their own.
var ErrNoDisk = errors.New("disk faults need root and a lab with disks")

// diskSize is the size of a node's disk. The file that holds it is sparse.
const diskSize = 256 << 20

// Requests of ioctl(2): linux/fs.h and fs/ext4/ext4.h.
const (
	fiFreeze     = 0xc0045877 // FIFREEZE
	fiThaw       = 0xc0045878 // FITHAW
	ext4Shutdown = 0x8004587d // EXT4_IOC_SHUTDOWN
	noLogFlush   = 2          // EXT4_GOING_FLAGS_NOLOGFLUSH: flush neither data nor the journal
)

// disk returns the mount point of the node's file system.
func (n *Node) disk() string { return filepath.Join(n.lab.dir, n.Name) }

// imageOf returns the file that backs the file system at a mount point.
func imageOf(disk string) string { return disk + ".img" }

// makeDisks gives each node a small file system that can be filled, frozen or shut down without affecting the host.
func (l *Lab) makeDisks() error {
	if !l.Disks {
		return nil
	}
	for _, n := range l.Nodes {
		if err := makeDisk(n.disk()); err != nil {
			return err
		}
	}
	return nil
}

func makeDisk(disk string) error {
	f, err := os.Create(imageOf(disk))
	if err != nil {
		return err
	}
	if err := errors.Join(f.Truncate(diskSize), f.Close(), os.Mkdir(disk, 0o755)); err != nil {
		return err
	}
	// Reserve no blocks for root, so that a full disk is full for every user.
	if err := run("", "mkfs.ext4", "-q", "-m", "0", imageOf(disk)); err != nil {
		return err
	}
	return mount(disk)
}

func mount(disk string) error { return run("", "mount", "-o", "loop", imageOf(disk), disk) }

// PowerCut simulates a power failure: it kills the node and discards its unsynced writes. Start mounts the disk again.
func (n *Node) PowerCut() error {
	if !n.lab.Disks {
		return ErrNoDisk
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	// Stop the process first. In a real power failure it would never see disk errors.
	err := errors.Join(n.Process.signal(syscall.SIGSTOP), n.Thaw())
	if mounted(n.disk()) { // otherwise the power is already off
		flags := uint32(noLogFlush)
		err = errors.Join(err, ioctl(n.disk(), ext4Shutdown, uintptr(unsafe.Pointer(&flags))))
	}
	err = errors.Join(err, n.end(syscall.SIGKILL), n.Process.await(exitTimeout), n.stopTracer())
	if err != nil || !mounted(n.disk()) {
		return err
	}
	return errors.Join(unmount(n.disk()), awaitLoopRelease(imageOf(n.disk())))
}

// releaseTimeout limits the wait for a busy file system. Even a reader can hold it for long if the host's disk is slow.
const releaseTimeout = 20 * time.Second

// awaitLoopRelease waits until no loop device uses the image. A device stays attached if a mount namespace was cloned
// while the image was mounted, and the next mount would then reuse the file system that was shut down.
func awaitLoopRelease(image string) error {
	for deadline := time.Now().Add(releaseTimeout); ; {
		devices, err := filepath.Glob("/sys/block/loop*/loop/backing_file")
		if err != nil {
			return err
		}
		used := slices.ContainsFunc(devices, func(d string) bool {
			of, _ := os.ReadFile(d) // the device may have been detached meanwhile
			return strings.TrimSpace(string(of)) == image
		})
		if !used {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%s is still mounted in another mount namespace, so its power cannot be cut: stop the processes there (lsns -t mnt)", image)
		}
		time.Sleep(10 * time.Millisecond) // there is no notification, so poll
	}
}

// powerOn mounts the disk again after a power cut, which replays its journal.
func (n *Node) powerOn() error {
	if !n.lab.Disks || mounted(n.disk()) {
		return nil
	}
	return mount(n.disk())
}

// fillName is the file that occupies the free space.
const fillName = "filler"

// Fill allocates disk space until only leave bytes are free. It thaws a frozen disk first.
func (n *Node) Fill(leave int64) error {
	if !n.lab.Disks {
		return ErrNoDisk
	}
	if err := errors.Join(n.Thaw(), n.powerOn()); err != nil {
		return err
	}
	f, err := os.OpenFile(filepath.Join(n.disk(), fillName), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	return fill(f, leave)
}

// fill grows f in ever smaller pieces until about leave bytes are free.
func fill(f *os.File, leave int64) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	size := info.Size()
	for piece := int64(64 << 20); piece >= 4096; {
		var s unix.Statfs_t
		if err := unix.Fstatfs(int(f.Fd()), &s); err != nil {
			return err
		}
		if int64(s.Bavail)*int64(s.Bsize)-piece < leave {
			piece /= 2
			continue
		}
		switch err := linux.Allocate(f, size, piece); {
		case errors.Is(err, unix.ENOSPC):
			piece /= 2
		case errors.Is(err, unix.EINTR):
		case err != nil:
			return fmt.Errorf("fill %s: %w", f.Name(), err)
		default:
			size += piece
		}
	}
	return nil
}

// FreeSpace returns the number of free bytes on the node's disk.
func (n *Node) FreeSpace() (uint64, error) {
	var s unix.Statfs_t
	err := unix.Statfs(n.disk(), &s)
	return s.Bavail * uint64(s.Bsize), err
}

// TouchDisk begins a write to the node's disk, which ends when the disk is thawed at the latest. Another process makes
// the write, because one that is blocked on a frozen disk cannot exit.
func (n *Node) TouchDisk() <-chan error {
	done := make(chan error, 1)
	go func() { done <- run("", "touch", "-c", n.disk()) }()
	return done
}

// Filled reports whether Fill is in effect.
func (n *Node) Filled() bool {
	_, err := os.Stat(filepath.Join(n.disk(), fillName))
	return err == nil
}

// Unfill thaws the disk and frees the space that Fill allocated, if any.
func (n *Node) Unfill() error {
	if err := errors.Join(n.Thaw(), n.powerOn()); err != nil {
		return err
	}
	return ignoreMissing(os.Remove(filepath.Join(n.disk(), fillName)))
}

// Freeze blocks all writes to the node's disk until Thaw.
func (n *Node) Freeze() error {
	if !n.lab.Disks {
		return ErrNoDisk
	}
	if err := n.powerOn(); err != nil {
		return err
	}
	if err := ioctl(n.disk(), fiFreeze, 0); err != nil && !errors.Is(err, unix.EBUSY) { // EBUSY: frozen already
		return err
	}
	return nil
}

// Thaw undoes Freeze; a disk that is not frozen is left alone.
func (n *Node) Thaw() error {
	_, err := n.thawIfFrozen()
	return err
}

// thawIfFrozen is like Thaw, and also reports whether the disk was frozen.
func (n *Node) thawIfFrozen() (frozen bool, err error) {
	if !n.lab.Disks {
		return false, nil
	}
	return thaw(n.disk())
}

// thaw thaws the file system at dir. It does nothing if none is mounted or frozen.
func thaw(dir string) (frozen bool, err error) {
	if !mounted(dir) {
		return false, nil
	}
	err = ioctl(dir, fiThaw, 0)
	if errors.Is(err, unix.EINVAL) {
		return false, nil
	}
	return err == nil, err
}

func ioctl(dir string, request, argument uintptr) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, f.Fd(), request, argument); errno != 0 {
		return fmt.Errorf("ioctl %#x on %s: %w", request, dir, errno)
	}
	return nil
}

// unmount unmounts dir, which also detaches its loop device. It retries while a file there is open.
func unmount(dir string) error {
	deadline := time.Now().Add(releaseTimeout)
	for {
		err := unix.Unmount(dir, 0)
		if err == nil {
			return nil
		}
		if !errors.Is(err, unix.EBUSY) || time.Now().After(deadline) {
			return fmt.Errorf("unmount %s: %w", dir, err)
		}
		time.Sleep(10 * time.Millisecond) // there is no notification, so poll
	}
}

func mounted(dir string) bool {
	points, err := mounts()
	return err == nil && slices.Contains(points, dir)
}

// unmountAll unmounts every file system below dir.
func unmountAll(dir string) error {
	points, err := mounts()
	errs := []error{err}
	for _, point := range slices.Backward(points) { // in reverse order of mounting
		if strings.HasPrefix(point, dir+"/") {
			_, err := thaw(point)
			err = errors.Join(err, unmount(point))
			if err != nil { // fall back to a lazy unmount
				err = linux.Detach(point)
			}
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// mounts returns all mount points (proc_pid_mountinfo(5), field 5).
func mounts() ([]string, error) {
	f, err := os.Open("/proc/self/mountinfo")
	if err != nil {
		return nil, err
	}
	defer f.Close()
	var points []string
	lines := bufio.NewScanner(f)
	for lines.Scan() {
		if fields := strings.Fields(lines.Text()); len(fields) > 4 {
			points = append(points, fields[4])
		}
	}
	return points, lines.Err()
}

package linux

import (
	"errors"
	"fmt"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// SignalWithParent makes the kernel send a signal to the child when its parent dies. It returns attributes.
func SignalWithParent(attributes *syscall.SysProcAttr, signal syscall.Signal) *syscall.SysProcAttr {
	attributes.Pdeathsig = signal
	return attributes
}

// MountTmpfs mounts a file system in memory.
func MountTmpfs(dir, options string) error {
	return unix.Mount("tmpfs", dir, "tmpfs", 0, options)
}

// Bind makes source appear at target.
func Bind(source, target string) error {
	return unix.Mount(source, target, "", unix.MS_BIND, "")
}

// MakeReadOnly forbids writes through a mount that [Bind] has made.
func MakeReadOnly(target string) error {
	return unix.Mount("", target, "", unix.MS_BIND|unix.MS_REMOUNT|unix.MS_RDONLY, "")
}

// Detach unmounts a file system, even if it is in use.
func Detach(dir string) error {
	return unix.Unmount(dir, unix.MNT_DETACH)
}

// Allocate reserves disk space for a part of a file.
func Allocate(f *os.File, offset, size int64) error {
	return unix.Fallocate(int(f.Fd()), 0, offset, size)
}

// LimitOpenFiles sets the soft limit of another process.
func LimitOpenFiles(pid, files int) error {
	var limit unix.Rlimit
	if err := unix.Prlimit(pid, unix.RLIMIT_NOFILE, nil, &limit); err != nil {
		return err
	}
	limit.Cur = uint64(files)
	return unix.Prlimit(pid, unix.RLIMIT_NOFILE, &limit, nil)
}

// NewNetwork moves the calling thread into a new network namespace.
func NewNetwork() error {
	return unix.Unshare(unix.CLONE_NEWNET)
}

// EnterNetwork moves the calling thread into a network namespace.
func EnterNetwork(namespace *os.File) error {
	return unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET)
}

// MarkPackets gives the packets of a socket a mark that firewall rules can match.
func MarkPackets(socket uintptr, mark int) error {
	return unix.SetsockoptInt(int(socket), unix.SOL_SOCKET, unix.SO_MARK, mark)
}

// OpenTAP creates a TAP device that disappears when this process exits. The kernel fills in checksums before it
// delivers frames to the device.
func OpenTAP(name string) (*os.File, error) {
	return openDevice(name, unix.IFF_TAP, 0)
}

// OpenTUN creates a TUN device whose packets have a virtio header and need no checksums.
func OpenTUN(name string) (*os.File, error) {
	return openDevice(name, unix.IFF_TUN|unix.IFF_VNET_HDR, unix.TUN_F_CSUM)
}

func openDevice(name string, flags uint16, offload int) (*os.File, error) {
	request, err := unix.NewIfreq(name)
	if err != nil {
		return nil, err
	}
	request.SetUint16(flags | unix.IFF_NO_PI)
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("/dev/net/tun: %w", err)
	}
	err = errors.Join(unix.IoctlIfreq(fd, unix.TUNSETIFF, request), unix.IoctlSetInt(fd, unix.TUNSETOFFLOAD, offload),
		unix.SetNonblock(fd, true)) // for Go's poller
	if err != nil {
		unix.Close(fd)
		return nil, fmt.Errorf("create the device %s: %w", name, err)
	}
	return os.NewFile(uintptr(fd), name), nil
}

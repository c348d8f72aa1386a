package wire

import (
	"errors"
	"net"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// tcpUserTimeout is TCP_USER_TIMEOUT of tcp(7), which package syscall lacks.
const tcpUserTimeout = 18

// setUserTimeout bounds how long sent data may stay unacknowledged.
func setUserTimeout(tcp *net.TCPConn, d time.Duration) error {
	raw, err := tcp.SyscallConn()
	if err != nil {
		return err
	}
	var set error
	err = raw.Control(func(fd uintptr) {
		set = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpUserTimeout, int(d.Milliseconds()))
	})
	if err != nil {
		return err
	}
	return set
}

// unacknowledged returns how many written bytes the peer has not acknowledged
// (SIOCOUTQ of tcp(7)).
func unacknowledged(tcp net.Conn) (int, error) {
	return ask(tcp, func(fd int) (int, error) {
		var n int32 // the call never blocks, so the scheduler need not be told
		if _, _, errno := unix.RawSyscall(unix.SYS_IOCTL, uintptr(fd), unix.SIOCOUTQ, uintptr(unsafe.Pointer(&n))); errno != 0 {
			return 0, errno
		}
		return int(n), nil
	})
}

// idleRTT returns the shortest round trip time of the last minutes, 0 where
// that is not known.
func idleRTT(tcp net.Conn) time.Duration {
	micro, err := ask(tcp, func(fd int) (int, error) {
		// A call that the scheduler is told of wakes its monitor thread, here at every heartbeat.
		info, size := unix.TCPInfo{}, uint32(unix.SizeofTCPInfo)
		_, _, errno := unix.RawSyscall6(unix.SYS_GETSOCKOPT, uintptr(fd), unix.IPPROTO_TCP, unix.TCP_INFO,
			uintptr(unsafe.Pointer(&info)), uintptr(unsafe.Pointer(&size)), 0)
		if errno != 0 || info.Min_rtt == ^uint32(0) {
			return 0, nil
		}
		return int(info.Min_rtt), nil
	})
	if err != nil {
		return 0
	}
	return time.Duration(micro) * time.Microsecond
}

func ask(nc net.Conn, question func(fd int) (int, error)) (int, error) {
	tcp, ok := nc.(*net.TCPConn)
	if !ok {
		return 0, errors.ErrUnsupported
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return 0, err
	}
	var answer int
	var failed error
	if err := raw.Control(func(fd uintptr) { answer, failed = question(int(fd)) }); err != nil {
		return 0, err
	}
	return answer, failed
}

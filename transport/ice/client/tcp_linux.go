package client

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// control runs f on a connection's descriptor, unless it is closed or not TCP.
func control(nc net.Conn, f func(fd int)) {
	if tcp, ok := nc.(*net.TCPConn); ok {
		if raw, err := tcp.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) { f(int(fd)) })
		}
	}
}

// unackedBytes returns how many written bytes the peer's host has not
// acknowledged. It is still known after a reset, but not after Close.
func unackedBytes(nc net.Conn) (n int, known bool) {
	control(nc, func(fd int) {
		v, err := unix.IoctlGetUint32(fd, unix.SIOCOUTQ)
		n, known = int(v), err == nil
	})
	return n, known
}

func readTCPState(nc net.Conn) (s tcpState) {
	control(nc, func(fd int) {
		if info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			s = tcpState{int(info.Retransmits), int(info.Probes), time.Duration(info.Last_ack_recv) * time.Millisecond}
		}
	})
	return s
}

// tcpRTOMax is TCP_RTO_MAX_MS, which Linux has since 6.15.
const tcpRTOMax = 44

// setRetransmission limits the pause between retransmissions, if the kernel
// can, and sets when it gives up; 0 is its default, which counts attempts.
func setRetransmission(nc net.Conn, pause, giveUp time.Duration) {
	control(nc, func(fd int) {
		if unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(giveUp.Milliseconds())) == nil {
			_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, tcpRTOMax, int(pause.Milliseconds()))
		}
	})
}

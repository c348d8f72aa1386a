package tcpinfo

import (
	"errors"
	"math"
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// tcpRTOMax is the socket option TCP_RTO_MAX_MS, added in Linux 6.15.
const tcpRTOMax = 44

func (k kernel) Unacked() (n int, err error) {
	err = k.control(func(fd int) error {
		queued, err := unix.IoctlGetUint32(fd, unix.SIOCOUTQ)
		n = int(queued)
		return err
	})
	return n, err
}

func (k kernel) Info() (Info, error) {
	var raw *unix.TCPInfo
	err := k.control(func(fd int) (err error) {
		raw, err = unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
		return err
	})
	if err != nil {
		return Info{}, err
	}
	info := Info{
		Retransmits: int(raw.Retransmits),
		Probes:      int(raw.Probes),
		Unsent:      int(raw.Notsent_bytes),
		SinceAck:    time.Duration(raw.Last_ack_recv) * time.Millisecond,
		SinceSend:   time.Duration(raw.Last_data_sent) * time.Millisecond,
		Ended:       raw.State == unix.BPF_TCP_CLOSE,
	}
	if raw.Min_rtt != math.MaxUint32 {
		info.MinRTT = time.Duration(raw.Min_rtt) * time.Microsecond
	}
	return info, nil
}

// SetUserTimeout limits how long sent data may stay unacknowledged before the kernel closes nc. Zero restores the
// kernel's default, which counts retransmissions.
func SetUserTimeout(nc net.Conn, d time.Duration) error {
	return kernel{nc}.setMilliseconds(unix.TCP_USER_TIMEOUT, d)
}

// SetMaxRTO limits the interval between retransmissions. It fails on kernels older than 6.15.
func SetMaxRTO(nc net.Conn, d time.Duration) error { return kernel{nc}.setMilliseconds(tcpRTOMax, d) }

func (k kernel) setMilliseconds(option int, d time.Duration) error {
	return k.control(func(fd int) error {
		return unix.SetsockoptInt(fd, unix.IPPROTO_TCP, option, int(d.Milliseconds()))
	})
}

// control runs f on the connection's descriptor.
func (k kernel) control(f func(fd int) error) error {
	conn, ok := k.conn.(syscall.Conn)
	if !ok {
		return errors.ErrUnsupported
	}
	raw, err := conn.SyscallConn()
	if err != nil {
		return err
	}
	var result error
	if err := raw.Control(func(fd uintptr) { result = f(int(fd)) }); err != nil {
		return err
	}
	return result
}

package client

import (
	"encoding/binary"
	"net"

	"golang.org/x/sys/unix"
)

func limitUnsent(nc net.Conn, bytes int) {
	if tcp, ok := nc.(*net.TCPConn); ok {
		if raw, err := tcp.SyscallConn(); err == nil {
			raw.Control(func(fd uintptr) { unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, bytes) })
		}
	}
}

// lingers reports whether the kernel still waits for the peer to close the
// connection. sock_diag(7) describes the request and the reply.
func (o orphan) lingers() bool {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return false
	}
	defer unix.Close(fd)
	message := make([]byte, unix.NLMSG_HDRLEN+56)
	binary.NativeEndian.PutUint32(message, uint32(len(message)))
	binary.NativeEndian.PutUint16(message[4:], unix.SOCK_DIAG_BY_FAMILY)
	binary.NativeEndian.PutUint16(message[6:], unix.NLM_F_REQUEST)
	request := message[unix.NLMSG_HDRLEN:] // struct inet_diag_req_v2
	request[0], request[1] = unix.AF_INET6, unix.IPPROTO_TCP
	if o.Local.Addr().Is4() {
		request[0] = unix.AF_INET
	}
	binary.BigEndian.PutUint16(request[8:], o.Local.Port())
	binary.BigEndian.PutUint16(request[10:], o.Remote.Port())
	copy(request[12:], o.Local.Addr().AsSlice())
	copy(request[28:], o.Remote.Addr().AsSlice())
	binary.NativeEndian.PutUint64(request[48:], ^uint64(0)) // any cookie
	if _, err := unix.Write(fd, message); err != nil {
		return false
	}
	n, err := unix.Read(fd, message)
	if err != nil || n < unix.NLMSG_HDRLEN+2 || binary.NativeEndian.Uint16(message[4:]) != unix.SOCK_DIAG_BY_FAMILY {
		return false
	}
	state := message[unix.NLMSG_HDRLEN+1]
	return state == unix.BPF_TCP_FIN_WAIT1 || state == unix.BPF_TCP_FIN_WAIT2
}

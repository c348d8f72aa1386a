package socket

import (
	"encoding/binary"
	"net"
	"net/netip"
	"os"
	"strconv"
	"unsafe"

	"golang.org/x/sys/unix"
)

// ReadPacket is [net.UDPConn.ReadFromUDPAddrPort]. It gives a zone as a number.
func ReadPacket(c *net.UDPConn, b []byte) (n int, from netip.AddrPort, err error) {
	raw, err := c.SyscallConn()
	if err != nil {
		return 0, from, err
	}
	var source unix.RawSockaddrInet6 // the larger of the two
	var errno unix.Errno
	err = raw.Read(func(fd uintptr) bool {
		size := uint32(unix.SizeofSockaddrInet6)
		got, _, e := unix.RawSyscall6(unix.SYS_RECVFROM, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)), 0,
			uintptr(unsafe.Pointer(&source)), uintptr(unsafe.Pointer(&size)))
		n, errno = int(got), e
		return errno != unix.EAGAIN
	})
	if err != nil {
		return 0, from, err
	}
	if errno != 0 {
		return 0, from, &net.OpError{Op: "read", Net: "udp", Err: os.NewSyscallError("recvfrom", errno)}
	}
	return n, decodeAddress(&source), nil
}

// WritePacket is [net.UDPConn.WriteToUDPAddrPort]. It leaves addresses with a zone, a
// full buffer and the wording of errors to that method: a failed call has sent nothing.
func WritePacket(c *net.UDPConn, b []byte, to netip.AddrPort) error {
	sent := false
	if raw, err := c.SyscallConn(); err == nil && to.IsValid() && to.Addr().Zone() == "" {
		target, size := encodeAddress(to)
		_ = raw.Write(func(fd uintptr) bool {
			_, _, errno := unix.RawSyscall6(unix.SYS_SENDTO, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)), 0,
				uintptr(unsafe.Pointer(&target)), size)
			sent = errno == 0
			return true
		})
	}
	if sent {
		return nil
	}
	_, err := c.WriteToUDPAddrPort(b, to)
	return err
}

// encodeAddress returns a socket address and its size. Linux accepts an IPv4 one on a
// dual-stack UDP socket too.
func encodeAddress(a netip.AddrPort) (sa unix.RawSockaddrInet6, size uintptr) {
	binary.BigEndian.PutUint16(portOf(&sa), a.Port())
	if ip := a.Addr().Unmap(); ip.Is4() {
		sa.Family, asIPv4(&sa).Addr = unix.AF_INET, ip.As4()
		return sa, unix.SizeofSockaddrInet4
	}
	sa.Family, sa.Addr = unix.AF_INET6, a.Addr().As16()
	return sa, unix.SizeofSockaddrInet6
}

func decodeAddress(sa *unix.RawSockaddrInet6) netip.AddrPort {
	ip := netip.AddrFrom16(sa.Addr)
	if sa.Family == unix.AF_INET {
		ip = netip.AddrFrom4(asIPv4(sa).Addr)
	} else if sa.Scope_id != 0 {
		ip = ip.WithZone(strconv.FormatUint(uint64(sa.Scope_id), 10))
	}
	return netip.AddrPortFrom(ip, binary.BigEndian.Uint16(portOf(sa)))
}

// portOf returns the port's bytes, which both families keep in the same place.
func portOf(sa *unix.RawSockaddrInet6) []byte { return (*[2]byte)(unsafe.Pointer(&sa.Port))[:] }

func asIPv4(sa *unix.RawSockaddrInet6) *unix.RawSockaddrInet4 {
	return (*unix.RawSockaddrInet4)(unsafe.Pointer(sa))
}

//go:build linux

package socket

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"floe/transport/internal/tcpinfo"
)

// maxVector is the maximum number of buffers in one writev call (IOV_MAX).
const maxVector = 1024

// Conn is a plain TCP connection that Read and Push access with raw system calls. One goroutine may read while another
// writes, but two reads or two writes must not overlap.
type Conn struct {
	*net.TCPConn
	counted *Counted // nil if bytes are not counted
	in      reader
	out     writer
}

// Wrap returns a Conn for nc, or nil if nc is not a plain TCP connection. If nc is a [Counted], traffic on the Conn is
// counted too.
func Wrap(nc net.Conn) *Conn {
	tcp := TCP(nc)
	if tcp == nil {
		return nil
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return nil
	}
	c := &Conn{TCPConn: tcp, in: reader{raw: raw}, out: writer{raw: raw}}
	c.counted, _ = nc.(*Counted)
	c.in.call, c.out.call = c.in.try, c.out.try
	return c
}

// Read implements net.Conn.
func (c *Conn) Read(b []byte) (int, error) {
	n, err := c.in.read(b)
	c.counted.addReceived(n)
	return n, err
}

// ReadLazily is like Read, but needs no buffer while it waits. It calls space for a non-empty buffer before each
// attempt to read, and idle if there was no data yet. The bytes are in the buffer that space returned last.
func (c *Conn) ReadLazily(space func() []byte, idle func()) (int, error) {
	c.in.space, c.in.idle = space, idle
	n, err := c.in.await()
	c.in.space, c.in.idle = nil, nil
	c.counted.addReceived(n)
	return n, err
}

// Write implements net.Conn.
func (c *Conn) Write(b []byte) (int, error) {
	n, err := c.TCPConn.Write(b)
	c.counted.addSent(n)
	return n, err
}

// Close implements net.Conn.
func (c *Conn) Close() error {
	if c.counted != nil {
		return c.counted.Close()
	}
	return c.TCPConn.Close()
}

// Push writes as much of v as fits in the socket buffer, possibly nothing, and returns the number of bytes written. It
// never blocks. It may modify v.
func (c *Conn) Push(v net.Buffers) (int, error) {
	n, err := c.out.push(v)
	c.counted.addSent(n)
	return n, err
}

// Thresholds of [Conn.Silent].
const (
	// silentRetransmits is the number of unacknowledged retransmissions after which the peer's host counts as
	// unresponsive. The fifth happens after about 6 s. The kernel would keep retrying at growing intervals, and could
	// stay idle for a minute after the network recovers.
	silentRetransmits = 5
	// silentGrace is the minimum time since the last retransmission. It ensures that no copy is still in flight that
	// could arrive after data sent on a new connection.
	silentGrace = 500 * time.Millisecond
)

// Silent reports whether the peer's host has failed to acknowledge repeated retransmissions. A slow application with a
// full receive window does not count, because its host still sends acknowledgements.
func (c *Conn) Silent() bool {
	info, err := tcpinfo.Of(c.TCPConn).Info()
	return err == nil && isSilent(info.Retransmits, info.SinceSend)
}

func isSilent(retransmits int, sinceSend time.Duration) bool {
	return retransmits >= silentRetransmits && sinceSend >= silentGrace
}

// reader holds the state of one read, so that reading does not allocate.
type reader struct {
	raw   syscall.RawConn
	call  func(fd uintptr) bool
	buf   []byte
	space func() []byte // if set, it supplies buf
	idle  func()
	n     int
	errno syscall.Errno
}

func (r *reader) read(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	r.buf = b
	return r.await()
}

func (r *reader) await() (int, error) {
	r.n, r.errno = 0, 0
	err := r.raw.Read(r.call)
	r.buf = nil
	switch {
	case err != nil:
		return 0, err
	case r.errno != 0:
		return 0, &net.OpError{Op: "read", Net: "tcp", Err: os.NewSyscallError("read", r.errno)}
	case r.n == 0:
		return 0, io.EOF
	}
	return r.n, nil
}

// try is the callback for RawConn.Read. It returns false to be called again when the socket is readable.
func (r *reader) try(fd uintptr) bool {
	if r.space != nil {
		r.buf = r.space()
	}
	for {
		n, _, errno := syscall.RawSyscall(syscall.SYS_READ, fd, uintptr(unsafe.Pointer(unsafe.SliceData(r.buf))), uintptr(len(r.buf)))
		switch errno {
		case 0:
			r.n = int(n)
			return true
		case syscall.EAGAIN:
			if r.idle != nil {
				r.buf = nil
				r.idle()
			}
			return false
		case syscall.EINTR:
		default:
			r.errno = errno
			return true
		}
	}
}

// writer holds the state of one push, so that pushing does not allocate.
type writer struct {
	raw  syscall.RawConn
	call func(fd uintptr) bool
	v    net.Buffers
	iov  []unix.Iovec
	n    int
	err  error
}

func (w *writer) push(v net.Buffers) (int, error) {
	w.v, w.n, w.err = v, 0, nil
	err := w.raw.Write(w.call)
	w.v = nil
	if err == nil && !errors.Is(w.err, syscall.EAGAIN) {
		err = w.err
	}
	return w.n, err
}

func (w *writer) try(fd uintptr) bool {
	for len(w.v) > 0 {
		n, err := w.writeOnce(fd)
		if errors.Is(err, syscall.EINTR) {
			continue
		}
		if err != nil {
			w.err = err
			break
		}
		w.n += n
		w.v = Rest(w.v, n)
	}
	return true
}

func (w *writer) writeOnce(fd uintptr) (n int, err error) {
	if len(w.v) > 1 {
		return w.writev(fd)
	}
	b := w.v[0]
	return result(syscall.RawSyscall(syscall.SYS_WRITE, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b))))
}

func (w *writer) writev(fd uintptr) (int, error) {
	w.iov = w.iov[:0]
	for _, b := range w.v[:min(len(w.v), maxVector)] {
		v := unix.Iovec{Base: unsafe.SliceData(b)}
		v.SetLen(len(b))
		w.iov = append(w.iov, v)
	}
	n, err := result(syscall.RawSyscall(syscall.SYS_WRITEV, fd, uintptr(unsafe.Pointer(unsafe.SliceData(w.iov))), uintptr(len(w.iov))))
	clear(w.iov)
	return n, err
}

func result(n, _ uintptr, errno syscall.Errno) (int, error) {
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}

//go:build !linux

package socket

import "net"

// Conn is a placeholder: the fast path exists only on Linux.
type Conn struct{ *net.TCPConn }

// Wrap returns nil, so callers use the connection directly.
func Wrap(net.Conn) *Conn { return nil }

// Silent is never called.
func (*Conn) Silent() bool { return false }

// Push is never called.
func (*Conn) Push(net.Buffers) (int, error) { return 0, net.ErrClosed }

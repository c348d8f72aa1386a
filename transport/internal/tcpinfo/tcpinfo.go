// Package tcpinfo reads the kernel's state of a TCP connection and sets its retransmission limits. Only Linux provides
// them; elsewhere every function returns [errors.ErrUnsupported]. Start with [Of].
package tcpinfo

import (
	"net"
	"time"
)

// Socket is the kernel's side of one connection. A connection without a kernel socket, such as an in-memory one, may
// implement it directly.
type Socket interface {
	// Unacked returns the number of written bytes that the peer's host has not acknowledged. It still works after a
	// reset, but not after Close.
	Unacked() (int, error)
	// Info returns the current retransmission state and timing.
	Info() (Info, error)
}

// Info is the part of Linux's struct tcp_info that floe uses.
type Info struct {
	// Retransmits and Probes count the consecutive retransmissions and zero-window probes without an acknowledgement.
	Retransmits, Probes int
	// SinceAck and SinceSend are the times since the last acknowledgement arrived and since data was last sent.
	SinceAck, SinceSend time.Duration
	// MinRTT is the shortest round-trip time of the last few minutes, or 0 if it is unknown.
	MinRTT time.Duration
	// Unsent is the number of written bytes that still wait for room in the peer's window.
	Unsent int
	// Ended is set once a reset or a timeout has ended the connection. Its unacknowledged bytes then stay so.
	Ended bool
}

// Of returns the Socket of nc. If nc is not a TCP connection, its methods return an error.
func Of(nc net.Conn) Socket {
	if s, ok := nc.(Socket); ok {
		return s
	}
	return kernel{nc}
}

type kernel struct{ conn net.Conn }

//go:build !linux

package client

import (
	"net"
	"time"
)

// Only Linux is asked about acknowledgements. Elsewhere, written means delivered.

func unackedBytes(net.Conn) (n int, known bool) { return 0, true }

func readTCPState(net.Conn) tcpState { return tcpState{} }

func setRetransmission(net.Conn, time.Duration, time.Duration) {}

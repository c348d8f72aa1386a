package wire

import "crypto/tls"

// These optional interfaces are found by type assertion.
var (
	_ tcpConn                       = (*windowed)(nil)
	_ tcpConn                       = (*recordConn)(nil)
	_ layered                       = (*tls.Conn)(nil)
	_ interface{ WrongPort() bool } = httpPortError{}
	_ interface{ HungUp() bool }    = hangUpError{}
)

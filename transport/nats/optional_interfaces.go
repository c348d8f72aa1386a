package nats

import "floe/transport/socket"

// These optional interfaces are found by type assertion.
var (
	_ pusher                          = (*socket.Conn)(nil)
	_ pusher                          = (*tlsConn)(nil)
	_ interface{ CloseWrite() error } = (*tlsConn)(nil)
)

package server

import (
	"context"
	"crypto/tls"

	"floe/cluster"
	"floe/transport/certs"
	"floe/transport/ice"
	iceserver "floe/transport/ice/server"
	"floe/transport/socket"
	"floe/transport/wire"
)

// The parts that this package connects find these methods by type assertion. Without the checks, a changed signature
// would compile and silently turn a feature off. An interface with an unexported name is checked in its own package.
var (
	// A peer's identity. Without these, a peer is treated as if it had no certificate.
	_ interface{ NodeID() string }                       = certs.Addr{}
	_ interface{ Abroad() bool }                         = (*certs.Conn)(nil)
	_ interface{ ConnectionState() tls.ConnectionState } = (*certs.Conn)(nil)

	// Calls between nodes, and their errors.
	_ interface {
		Resolve(context.Context, string) ([]string, error)
		Redial(string)
	} = (*wire.Client)(nil)
	_ interface{ ErrorCode() string } = (*cluster.Refused)(nil)
	_ interface{ ErrorCode() string } = (*wire.RemoteError)(nil)
	_ interface{ NotSent() bool }     = (*wire.NotSentError)(nil)
	_ interface{ NotNow() bool }      = (*wire.NotNowError)(nil)
	_ interface{ Answers() bool }     = (*wire.UnwelcomeError)(nil)

	// Half-closed connections.
	_ interface{ CloseWrite() error } = (*certs.Conn)(nil)
	_ interface{ CloseWrite() error } = (*socket.Counted)(nil)
	_ interface{ CloseRead() error }  = (*socket.Conn)(nil)

	// The protocol adapters.
	_ iceserver.Replicated = (*ice.Service)(nil)
)

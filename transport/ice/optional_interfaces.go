package ice

import (
	"floe/transport/certs"
	"floe/transport/ice/server"
)

// These optional interfaces are found by type assertion.
var (
	_ nodeAddr       = certs.Addr{}
	_ server.Lasting = (*publisher)(nil)
)

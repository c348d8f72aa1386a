package http

import (
	"floe/cluster"
	"floe/transport/native"
)

// These optional interfaces are found by type assertion.
var (
	_ sequencer       = (*cluster.Node)(nil)
	_ meteredStream   = (*native.Subscriber)(nil)
	_ meteredStream   = (*native.Follower)(nil)
	_ reportingStream = (*native.Subscriber)(nil)
	_ reportingStream = (*native.Follower)(nil)
)

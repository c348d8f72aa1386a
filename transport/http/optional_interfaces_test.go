package http

import (
	"floe/cluster"
)

// These optional interfaces are found by type assertion.
var (
	_ sequencer = (*cluster.Node)(nil)
)

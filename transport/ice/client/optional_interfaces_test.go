package client

import "floe/transport/federation"

// This optional interface is found by type assertion.
var _ sizeAnnouncer = (*federation.Federation)(nil)

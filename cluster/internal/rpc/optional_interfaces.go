package rpc

// These optional interfaces are found by type assertion.
var (
	_ interface{ ErrorCode() string } = (*Error)(nil)
	_ interface{ NotSent() bool }     = (*notSentError)(nil)
)

//go:build !linux

package node

// ReleaseStartupCode has an effect only on Linux.
func ReleaseStartupCode() {}

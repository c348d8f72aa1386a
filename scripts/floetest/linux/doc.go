// Package linux holds the harness's system calls that only Linux has, so that all tests compile on macOS. There they
// return an error, except that SignalWithParent does nothing.
package linux

//go:build !linux

package node

import "syscall"

// forbidCoreDumps keeps the kernel from dumping this process.
func forbidCoreDumps() error { return syscall.Setrlimit(syscall.RLIMIT_CORE, &syscall.Rlimit{}) }

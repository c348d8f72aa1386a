//go:build !linux

package cli

import "syscall"

// forbidCoreDumps keeps the kernel from dumping this process.
func forbidCoreDumps() error { return syscall.Setrlimit(syscall.RLIMIT_CORE, &syscall.Rlimit{}) }

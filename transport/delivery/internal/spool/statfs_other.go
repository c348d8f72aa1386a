//go:build !linux

package spool

import "syscall"

// statfsUnit returns the unit of the block counts.
func statfsUnit(s *syscall.Statfs_t) int64 { return int64(s.Bsize) }

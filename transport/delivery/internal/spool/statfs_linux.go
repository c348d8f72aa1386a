package spool

import "syscall"

// statfsUnit returns the unit of the block counts. On Linux, Bsize is only the preferred size of a write.
func statfsUnit(s *syscall.Statfs_t) int64 { return int64(s.Frsize) }

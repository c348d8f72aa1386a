package node

import "golang.org/x/sys/unix"

// forbidCoreDumps keeps the kernel from dumping this process. A size limit of 0 is not enough, because the kernel
// ignores it if core_pattern names a program.
func forbidCoreDumps() error { return unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0) }

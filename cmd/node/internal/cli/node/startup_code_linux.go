package node

import (
	"reflect"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// ReleaseStartupCode unmaps the program's code, which the kernel maps again as it is used. The initializers of all packages
// have run by now, and their pages would otherwise stay in the node's resident memory. A failure costs only that memory.
func ReleaseStartupCode() {
	self, err := procfs.Self()
	if err != nil {
		return
	}
	mappings, _ := self.ProcMaps()
	here := reflect.ValueOf(ReleaseStartupCode).Pointer()
	for _, m := range mappings {
		// Only a file's unchanged pages can be read again. Unlike its data, the code is never relocated.
		if m.StartAddr <= here && here < m.EndAddr && m.Inode != 0 && !m.Perms.Write {
			_, _, _ = unix.Syscall(unix.SYS_MADVISE, m.StartAddr, m.EndAddr-m.StartAddr, unix.MADV_DONTNEED)
		}
	}
}

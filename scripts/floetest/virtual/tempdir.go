package virtual

import (
	"os"
	"syscall"
	"testing"
)

// TempInMemory wraps the tests of a package so that their temporary directories are in /dev/shm, where fsync costs
// nothing and a busy disk causes no election. They stay where they are if /dev/shm is missing, cannot hold programs or
// has less than 2 GiB free, as in most containers.
type TempInMemory struct{ M *testing.M }

// Run runs the tests and returns their exit code.
func (m TempInMemory) Run() int {
	const shm, noExec = "/dev/shm", 8 // ST_NOEXEC
	var fs syscall.Statfs_t
	if syscall.Statfs(shm, &fs) != nil || uint64(fs.Bavail)*uint64(fs.Bsize) < 2<<30 || fs.Flags&noExec != 0 {
		return m.M.Run()
	}
	dir, err := os.MkdirTemp(shm, "floe-test")
	if err != nil {
		return m.M.Run()
	}
	defer os.RemoveAll(dir)
	_ = os.Chmod(dir, 0o755) // some tests run a node as another user, and report if it cannot enter
	os.Setenv("TMPDIR", dir)
	os.Setenv("GOTMPDIR", dir) // t.TempDir prefers it
	return m.M.Run()
}

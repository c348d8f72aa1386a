// Package memory runs nodes under the memory limit of a real cgroup, for scripts/soak memory. Start reading at
// TestBacklogsStayWithinThePlan.
package memory

import (
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
)

const mib = 1 << 20

func TestMain(m *testing.M) { harness.Main(m) }

// newLimitedNode creates a node that will start in a cgroup of its own, with the given limit in bytes.
func newLimitedNode(t *testing.T, limit int64, flags ...string) (*floetest.Node, *cgroup) {
	t.Helper()
	needs.Soak(t, "memory")
	needs.Root(t, "cgroups")

	// Cleanups run in reverse order, so the node ends before these two are removed.
	group := newCgroup(t, limit)
	dir := dirOnDisk(t)

	n := floetest.NewNode(t, "n1", flags...)
	n.Dir = dir
	n.Program = group.wrap(floetest.Binary())
	return n, group
}

// dirOnDisk returns a new directory. Unlike t.TempDir, it is not in memory, where its files would count against the limit.
func dirOnDisk(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("/var/tmp", "floe-memory")
	check(t, err)
	t.Cleanup(func() { check(t, os.RemoveAll(dir)) })

	const tmpfsMagic = 0x01021994
	var fs unix.Statfs_t
	check(t, unix.Statfs(dir, &fs))
	if fs.Type == tmpfsMagic {
		needs.Missing(t, "/var/tmp on a disk")
	}
	return dir
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

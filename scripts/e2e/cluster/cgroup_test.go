package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
)

// cgroup is a version 1 or version 2 control group for one controller. See cgroups(7).
type cgroup struct {
	dir, parent string
	v2          bool
}

// newCgroup creates an empty cgroup that is removed when the test ends. It calls needs.Missing if that is not possible.
func newCgroup(t *testing.T, controller string) cgroup {
	t.Helper()
	const root = "/sys/fs/cgroup"
	g := cgroup{parent: root}
	if b, err := os.ReadFile(root + "/cgroup.controllers"); err == nil {
		g.v2 = strings.Contains(string(b), controller)
		// Ignore errors: the controller may be enabled already. If it cannot be enabled, the check below finds no limit
		// file.
		_ = os.WriteFile(root+"/cgroup.subtree_control", []byte("+"+controller), 0)
	} else {
		g.parent = filepath.Join(root, controller, ownCgroup(t, controller))
	}
	var err error
	if g.dir, err = os.MkdirTemp(g.parent, "floe-ops-"); err != nil {
		needs.Missing(t, fmt.Sprintf("permission to create a control group: %v", err))
	}
	t.Cleanup(func() { g.remove(t) })
	if _, err := os.Stat(filepath.Join(g.dir, map[string]string{"cpu": g.processorFile(), "memory": g.memoryFile()}[controller])); err != nil {
		needs.Missing(t, fmt.Sprintf("a cgroup controller: %v", err))
	}
	return g
}

// ownCgroup returns this process's path in the version 1 hierarchy of a controller.
func ownCgroup(t *testing.T, controller string) string {
	t.Helper()
	b, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(b)) {
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(parts) == 3 && strings.Contains(","+parts[1]+",", ","+controller+",") {
			return parts[2]
		}
	}
	return "/"
}

func (g cgroup) processorFile() string {
	if g.v2 {
		return "cpu.max"
	}
	return "cpu.cfs_quota_us"
}

func (g cgroup) memoryFile() string {
	if g.v2 {
		return "memory.max"
	}
	return "memory.limit_in_bytes"
}

func (g cgroup) set(t *testing.T, file, value string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(g.dir, file), []byte(value), 0); err != nil {
		t.Fatal(err)
	}
}

// limitProcessor limits the cgroup to a percentage of one CPU.
func (g cgroup) limitProcessor(t *testing.T, percent int) {
	t.Helper()
	quota := strconv.Itoa(percent * 1000) // microseconds per 100 ms period
	if g.v2 {
		quota += " 100000"
	}
	g.set(t, g.processorFile(), quota)
}

// limitMemory sets the limit above which the kernel kills a process in the cgroup.
func (g cgroup) limitMemory(t *testing.T, bytes int64) {
	t.Helper()
	g.set(t, g.memoryFile(), fmt.Sprint(bytes))
}

// add moves a node's process into the cgroup.
func (g cgroup) add(t *testing.T, n *floetest.Node) {
	t.Helper()
	g.set(t, "cgroup.procs", strconv.Itoa(n.PID()))
}

// remove moves the cgroup's processes to its parent and deletes it.
func (g cgroup) remove(t *testing.T) {
	floetest.Eventually(t, floetest.Patience, func() error {
		b, err := os.ReadFile(filepath.Join(g.dir, "cgroup.procs"))
		if err != nil {
			return err
		}
		for _, pid := range strings.Fields(string(b)) {
			_ = os.WriteFile(filepath.Join(g.parent, "cgroup.procs"), []byte(pid), 0) // it may have exited
		}
		return os.Remove(g.dir)
	})
}

package cluster

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"floe/scripts/floetest"
	"floe/scripts/floetest/linux"
	"floe/scripts/floetest/needs"
	"floe/transport/http/api"
)

// The leader's disk, a tmpfs, fills up: either completely, or until the free space is below the reserve. The leader's
// errors name the cause and the path. The other nodes keep accepting changes. The full node keeps forwarding events,
// and recovers without a restart once there is space.
func TestDiskFull(t *testing.T) {
	t.Parallel()
	needs.Root(t, "a small file system")
	t.Run("to the last byte", func(t *testing.T) { diskFull(t, 0) })
	t.Run("to the reserve", func(t *testing.T) { diskFull(t, 1<<20) })
}

func diskFull(t *testing.T, left int) {
	c := floetest.NewCluster(t, 3)
	for _, n := range c.Nodes {
		mountSmall(t, n.Dir)
	}
	for _, n := range c.Nodes {
		n.Start("--join", c.Peers(), "--bootstrap-expect", "3")
	}
	c.WaitVoters(3)
	full := c.WaitLeader()
	load := startCreateLoad(t, c.Nodes, "load")
	load.wait(t, 20)
	fillLeaving(t, full.Dir, left)
	s := full.WaitStatus("reporting a full disk", func(s api.Status) bool {
		return strings.Contains(strings.Join(s.Problems, "\n"), "no space")
	})
	if !strings.Contains(strings.Join(s.Problems, "\n"), full.Dir) {
		t.Errorf("problems lack the path: %v", s.Problems)
	}
	load.wait(t, 20) // the other nodes still accept changes
	made := load.stop()
	var others []*floetest.Node
	for _, n := range c.Nodes {
		if n != full {
			others = append(others, n)
		}
	}
	for _, n := range others {
		n.WaitStatus("following another leader", func(s api.Status) bool { return s.Leader != "" && s.Leader != full.ID })
		checkHasTopics(t, n, made.acked)
	}
	checkPublishWithoutQuorum(t, full, made.acked[0])
	if r := full.Floe("create", "refused"); r.Exit != 5 || !strings.Contains(r.Stderr, "no space") || !strings.Contains(r.Stderr, full.Dir) {
		t.Errorf("a change on the full node: exit %d, %s", r.Exit, r.Stderr)
	}
	if _, text := floetest.Get(full.HTTP(), "/metrics"); left > 0 && (!strings.Contains(text, "floe_disk_full 1") || !strings.Contains(text, "floe_store_failed 0")) {
		t.Errorf("want floe_disk_full 1 and floe_store_failed 0 in the metrics:\n%s", text)
	}
	if err := os.Remove(filepath.Join(full.Dir, "filler")); err != nil {
		t.Fatal(err)
	}
	full.WaitStatus("healthy again", func(s api.Status) bool { return s.Leader != "" && len(s.Problems) == 0 })
	checkHasTopics(t, full, made.acked)
	if r := full.Floe("create", "taken again"); r.Exit != 0 {
		t.Errorf("a change once there is space: exit %d, %s", r.Exit, r.Stderr)
	}
	c.WaitSame()
}

// mountSmall mounts an empty file system of 32 MB until the test ends.
func mountSmall(t *testing.T, dir string) {
	t.Helper()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := linux.MountTmpfs(dir, "size=32m"); err != nil {
		t.Fatalf("mount a tmpfs: %v", err)
	}
	t.Cleanup(func() {
		if err := linux.Detach(dir); err != nil {
			t.Error(err)
		}
	})
}

// fillLeaving fills the file system except for left bytes. Unless left is 0, it is not full even for a moment.
func fillLeaving(t *testing.T, dir string, left int) {
	t.Helper()
	if left == 0 {
		fill(t, dir)
		return
	}
	var st syscall.Statfs_t
	if err := syscall.Statfs(dir, &st); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "filler"), make([]byte, int(st.Bavail)*int(st.Bsize)-left), 0o600); err != nil {
		t.Fatal(err)
	}
}

// fill writes a file until the file system is full.
func fill(t *testing.T, dir string) {
	t.Helper()
	f, err := os.Create(filepath.Join(dir, "filler"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for block := make([]byte, 1<<16); len(block) > 0; {
		if _, err := f.Write(block); errors.Is(err, syscall.ENOSPC) {
			block = block[:len(block)/2]
		} else if err != nil {
			t.Fatal(err)
		}
	}
}

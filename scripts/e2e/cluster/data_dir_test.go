package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/executable"
	"floe/scripts/floetest/linux"
	"floe/transport/http/api"
)

// checkNoDataDir fails the test if the node has created its data directory.
func checkNoDataDir(t *testing.T, n *floetest.Node) {
	t.Helper()
	if _, err := os.Stat(n.Dir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("data directory of a node that was refused: %v", err)
	}
}

// contents maps the files under a directory to their bytes.
func contents(t *testing.T, dir string) map[string]string {
	t.Helper()
	out := map[string]string{}
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		b, err := os.ReadFile(path)
		out[path] = string(b)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// checkUnchanged fails the test if the files in dir differ from the earlier contents. It skips the lock file, which
// holds the pid of the last process to lock it. It also skips raft.db, because bbolt rewrites pages on opening; the
// next start of the node verifies that file.
func checkUnchanged(t *testing.T, dir string, before map[string]string) {
	t.Helper()
	now := contents(t, dir)
	for path, b := range now {
		if base := filepath.Base(path); base == "lock" || base == "raft.db" {
			continue
		}
		if was, ok := before[path]; !ok || was != b {
			t.Errorf("%s was changed (was there: %t)", path, ok)
		}
	}
	for path := range before {
		if _, ok := now[path]; !ok {
			t.Errorf("%s is gone", path)
		}
	}
}

// newStoppedNode starts a node, creates the topic "kept", and stops the node.
func newStoppedNode(t *testing.T, id string) *floetest.Node {
	t.Helper()
	n := floetest.StartNode(t, id)
	n.Must("create", "kept")
	n.Stop()
	return n
}

func TestMissingDataDirectoryIsCreated(t *testing.T) {
	t.Parallel()
	n := floetest.NewNode(t, "deep")
	n.Dir = filepath.Join(n.Dir, "a", "b")
	n.Start()
	n.WaitReady()
	if s := n.WaitAnswering(); s.Data != n.Dir {
		t.Errorf("status names data %q, want %q", s.Data, n.Dir)
	}
}

// In each case the node exits at once with code 1, names the path, and changes nothing.
func TestUnusableDataDirectoryIsRefused(t *testing.T) {
	t.Parallel()
	t.Run("a file", func(t *testing.T) {
		n := floetest.NewNode(t, "n1")
		harness.WriteFile(t, n.Dir, "precious")
		wantExit(t, n.StartRefused(), 1, n.Dir, "not a directory")
		if b, err := os.ReadFile(n.Dir); string(b) != "precious" {
			t.Errorf("file content = %q, %v, want it unchanged", b, err)
		}
	})
	t.Run("below a file", func(t *testing.T) {
		n := floetest.NewNode(t, "n1")
		if err := os.WriteFile(n.Dir, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		n.Dir = filepath.Join(n.Dir, "data")
		wantExit(t, n.StartRefused(), 1, n.Dir)
	})
	t.Run("read-only", func(t *testing.T) {
		n := newStoppedNode(t, "n1")
		readOnly(t, n.Dir)
		before := contents(t, n.Dir)
		wantExit(t, n.StartRefused(), 1, n.Dir, "read-only")
		checkUnchanged(t, n.Dir, before)
	})
	t.Run("unrelated files", func(t *testing.T) {
		n := floetest.NewNode(t, "n1")
		if err := os.Mkdir(n.Dir, 0o700); err != nil {
			t.Fatal(err)
		}
		harness.WriteFile(t, filepath.Join(n.Dir, "notes.txt"), "precious")
		before := contents(t, n.Dir)
		wantExit(t, n.StartRefused(), 1, n.Dir, "notes.txt", "an empty or a new directory")
		checkUnchanged(t, n.Dir, before)
	})
	t.Run("owned by another user", func(t *testing.T) {
		n := floetest.NewNode(t, "")
		n.Program, n.Dir, n.User = foreignDataDir(t)
		wantExit(t, n.StartRefused(), 1, n.Dir, "permission denied")
	})
}

// foreignDataDir returns a binary, a data directory that belongs to root, and an unprivileged user to run the binary
// as. If the test runs as root, the user is "nobody". Otherwise it is nil, which means the current user.
func foreignDataDir(t *testing.T) (program, dir string, user *syscall.Credential) {
	t.Helper()
	if os.Geteuid() != 0 {
		return floetest.Binary(), "/root/floe-data", nil
	}
	open, err := os.MkdirTemp("", "floe") // unlike t.TempDir, other users can be given access
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(open) })
	program, dir = filepath.Join(open, "floe"), filepath.Join(open, "data")
	b, err := os.ReadFile(floetest.Binary())
	for _, err := range []error{err, os.Chmod(open, 0o755), executable.Write(program, b), os.Mkdir(dir, 0o700)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	return program, dir, &syscall.Credential{Uid: 65534, Gid: 65534}
}

// readOnly makes a directory read-only, even for root, until the test ends.
func readOnly(t *testing.T, dir string) {
	t.Helper()
	if os.Geteuid() != 0 {
		for path := range contents(t, dir) {
			if err := os.Chmod(path, 0o400); err != nil {
				t.Fatal(err)
			}
		}
		if err := os.Chmod(dir, 0o500); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = os.Chmod(dir, 0o700) })
		return
	}
	if err := linux.Bind(dir, dir); err != nil {
		t.Fatalf("bind mount: %v", err)
	}
	t.Cleanup(func() { _ = linux.Detach(dir) })
	if err := linux.MakeReadOnly(dir); err != nil {
		t.Fatalf("read-only remount: %v", err)
	}
}

func TestDataDirectoryInUseIsRefused(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	second := floetest.NewNode(t, "n1")
	second.Dir = n.Dir
	o := second.StartRefused()
	wantExit(t, o, 1, n.Dir, fmt.Sprint(n.PID()))
	n.Must("create", "untouched")
	n.WaitStatus("healthy", func(s api.Status) bool { return len(s.Problems) == 0 })
}

func TestDataDirectoryOfAnotherNodeIsRefused(t *testing.T) {
	t.Parallel()
	n := newStoppedNode(t, "n1")
	before := contents(t, n.Dir)
	n.ID = "other"
	wantExit(t, n.StartRefused(), 1, n.Dir, `node "other"`, `belongs to node "n1"`, "--id n1")
	checkUnchanged(t, n.Dir, before)
	n.ID = "n1"
	n.Start()
	n.WaitReady()
	if got := topicNames(t, n); !slices.Equal(got, []string{"kept"}) {
		t.Errorf("topics %v after the refusal", got)
	}
}

// The data directory belongs to a different cluster than the nodes in --join.
func TestDataDirectoryOfAnotherCluster(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 1)
	ours := c.Nodes[0].WaitAnswering().ClusterID
	n := newStoppedNode(t, "stranger")
	o := n.StartRefused("--join", c.Peers())
	wantExit(t, o, 1, `node "stranger"`, n.Dir, ours, "nothing was changed", "aside and keep it")
	if s := c.Nodes[0].WaitAnswering(); len(s.Members) != 1 {
		t.Errorf("members = %v, want 1", s.Members)
	}
	n.Start()
	n.WaitReady()
	if got := topicNames(t, n); len(got) != 1 || got[0] != "kept" {
		t.Errorf("topics %v after the refusal", got)
	}
}

// A node that has lost its data has forgotten what it acknowledged, so it must not rejoin under the same identity.
func TestNodeWithLostDataIsRefused(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 3)
	c.Nodes[0].Must("create", "kept")
	victim := c.Followers()[0]
	others := c.PeersWithout(victim)
	victim.Kill()
	whole := copyDir(t, victim.Dir)
	remedy := fmt.Sprintf("`floe remove %s`", victim.ID)

	for _, name := range []string{"log.db", "raft.db", "floe.db"} {
		_ = os.Remove(filepath.Join(victim.Dir, name))
	}
	logs, err := filepath.Glob(filepath.Join(victim.Dir, "*.db"))
	if err != nil || len(logs) != 0 {
		t.Fatalf("logs left: %v, %v", logs, err)
	}
	o := victim.StartRefused("--join", others)
	wantExit(t, o, 1, fmt.Sprintf("node %q", victim.ID), victim.Dir, remedy)

	restoreDir(t, whole, victim.Dir)
	if err := os.Remove(filepath.Join(victim.Dir, "identity.json")); err != nil {
		t.Fatal(err)
	}
	wantExit(t, victim.StartRefused("--join", others), 1, victim.Dir, "identity.json")

	if err := os.RemoveAll(victim.Dir); err != nil {
		t.Fatal(err)
	}
	wantExit(t, victim.StartRefused("--join", others), 1, fmt.Sprintf("node %q", victim.ID), victim.Dir, remedy)
	s := c.WaitLeader().WaitStatus("listing the victim as unreachable", func(s api.Status) bool { return floetest.Roles(s)[victim.ID] == "unreachable" })
	if floetest.Voters(s) != 3 {
		t.Errorf("members after the refusals: %v", s.Members)
	}

	// The remedy in the error message works.
	c.WaitLeader().Must("remove", victim.ID)
	if err := os.RemoveAll(victim.Dir); err != nil {
		t.Fatal(err)
	}
	victim.Start("--join", others)
	c.WaitVoters(3)
	if got := topicNames(t, victim, "--stale"); len(got) != 1 {
		t.Errorf("topics of the emptied node: %v", got)
	}
}

// The data is replaced by an older copy, which lacks entries that the node has acknowledged.
func TestRolledBackDataIsRefused(t *testing.T) {
	t.Parallel()
	n := newStoppedNode(t, "n1")
	old := copyDir(t, n.Dir)
	n.Start()
	n.WaitReady()
	for i := range 5 {
		n.Must("create", fmt.Sprint("later", i))
	}
	n.Stop()
	identity, err := os.ReadFile(filepath.Join(n.Dir, "identity.json"))
	if err != nil {
		t.Fatal(err)
	}
	restoreDir(t, old, n.Dir)
	if err := os.WriteFile(filepath.Join(n.Dir, "identity.json"), identity, 0o600); err != nil {
		t.Fatal(err)
	}
	wantExit(t, n.StartRefused(), 1, `node "n1"`, n.Dir)
}

func TestDuplicateNodeIDIsRefused(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 2)
	duplicate := floetest.NewNode(t, "n2")
	for _, list := range []string{c.Peers(), c.Nodes[0].Peer(), c.Nodes[1].Peer()} {
		o := duplicate.StartRefused("--join", list)
		wantExit(t, o, 1, `node "n2"`, duplicate.Dir, "another --id")
	}
	for _, n := range c.Nodes {
		n.WaitReady()
	}
	if s := c.Nodes[0].WaitStatus("healthy", func(s api.Status) bool { return len(s.Problems) == 0 }); len(s.Members) != 2 {
		t.Errorf("status after the refusals: %+v", s)
	}
}

// A node that starts from a copy of a running node's data directory exits, with or without --join.
func TestCopyOfLiveDataDirectoryIsRefused(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 3)
	c.Nodes[0].Must("create", "kept")
	origin := c.Nodes[2]
	origin.Kill()
	saved := copyDir(t, origin.Dir)
	origin.Start("--join", c.Peers())
	c.WaitVoters(3)
	twin := floetest.NewNode(t, "n3")
	restoreDir(t, saved, twin.Dir)
	for _, flags := range [][]string{nil, {"--join", c.Nodes[0].Peer()}} {
		o := twin.StartRefused(flags...)
		wantExit(t, o, 1, `node "n3"`, twin.Dir, origin.Peer())
	}
	c.WaitVoters(3)
	if s := c.Nodes[0].WaitStatus("healthy", func(s api.Status) bool { return len(s.Problems) == 0 }); len(s.Members) != 3 {
		t.Errorf("members = %v, want 3", s.Members)
	}
}

// copyDir copies a directory to a temporary one.
func copyDir(t *testing.T, from string) string {
	t.Helper()
	to := filepath.Join(t.TempDir(), "copy")
	restoreDir(t, from, to)
	return to
}

// restoreDir replaces a directory by a copy of another.
func restoreDir(t *testing.T, from, to string) {
	t.Helper()
	if err := os.RemoveAll(to); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("cp", "-a", from, to).CombinedOutput(); err != nil {
		t.Fatalf("cp: %v: %s", err, strings.TrimSpace(string(out)))
	}
}

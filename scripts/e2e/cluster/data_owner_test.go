package cluster

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
)

// The test is not parallel, because a child of another test could hold its copy of the binary open for writing.
func TestDataDirectoryStaysUsableForItsOwnerAfterCommandsAsRoot(t *testing.T) {
	needs.Root(t, "running floe as two users")
	n := floetest.NewNode(t, "n1")
	n.Program, n.Dir, n.User = foreignDataDir(t)
	user := n.User
	chown := func(path string, uid uint32) {
		t.Helper()
		if err := os.Chown(path, int(uid), -1); err != nil {
			t.Fatal(err)
		}
	}
	chown(n.Dir, user.Uid)
	n.Start()
	n.WaitReady()
	n.Must("create", "kept")
	n.Stop()

	for _, n.User = range []*syscall.Credential{nil, nil, user} {
		n.Start()
		n.WaitReady()
		n.Stop()
	}

	if o := floetest.Floe(t, "recover", "--data", n.Dir, "--members", "n1="+n.Peer(), "--yes"); o.Exit != 0 {
		t.Fatal(o)
	}
	files, _ := filepath.Glob(filepath.Join(n.Dir, "snapshots", "*", "*"))
	if len(files) == 0 {
		t.Fatal("the recovery wrote no snapshot")
	}
	for _, file := range append(files, filepath.Join(n.Dir, "raft.db"), filepath.Join(n.Dir, "identity.json")) {
		chown(file, 0)
		o := n.StartRefused()
		wantExit(t, o, 1, file+" belongs to the user root", "chown -R nobody")
		if strings.Contains(o.String(), "corrupt") {
			t.Errorf("a file that cannot be opened is called corrupt: %v", o)
		}
		chown(file, user.Uid)
	}
	n.Start()
	n.WaitReady()
	checkHasTopics(t, n, []string{"kept"})
}

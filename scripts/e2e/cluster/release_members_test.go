package cluster

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"floe/fsm"
	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/transport/http/api"
)

// run runs a command of the release, and returns its output.
func (r release) run(t *testing.T, args ...string) string {
	t.Helper()
	cmd := exec.Command(r.program(t), args...)
	cmd.Env = append(cmd.Environ(), "XDG_STATE_HOME="+t.TempDir())
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%q: %v\n%s", args, err, out)
	}
	return string(out)
}

// unpackCluster returns the three nodes of a fixture, which are not started yet, and the fixture's directory.
func unpackCluster(t *testing.T, archive string) (*floetest.Cluster, string) {
	c, dir := floetest.NewCluster(t, 3), t.TempDir()
	unpack(t, archive, dir)
	for _, n := range c.Nodes {
		n.Dir = filepath.Join(dir, n.ID)
	}
	return c, dir
}

// wantSavedState checks that the nodes have the state of the fixture in dir, at the current cluster version.
func wantSavedState(t *testing.T, dir string, nodes ...*floetest.Node) {
	t.Helper()
	for _, n := range nodes { // not awaitVersion, because the process of a node may be an icebox
		waitUntil(t, "current cluster version", func() bool {
			s, err := n.Status()
			return err == nil && s.ClusterVersion == fsm.ProgramVersion
		})
	}
	wantContent(t, dir, nodes...)
}

// wantContent checks that the nodes have the state of the fixture in dir.
func wantContent(t *testing.T, dir string, nodes ...*floetest.Node) {
	t.Helper()
	for _, n := range nodes {
		if got, want := stateText(t, n), harness.ReadFile(t, filepath.Join(dir, "content.txt")); got != want {
			t.Errorf("node %s: state is\n%s\nwant\n%s", n.ID, got, want)
		}
	}
}

// writeReturnedVote saves a cluster in which n3 lost its vote while it was down, and got it back when n4 left.
func (r release) writeReturnedVote(t *testing.T) {
	c := floetest.NewCluster(t, 4, "--auto-remove", "1h")
	for _, n := range c.Nodes {
		n.Program = r.program(t)
		n.Start("--join", c.Peers(), "--bootstrap-expect", "4")
	}
	c.WaitVoters(4)
	n := c.Nodes[0]
	n.Must("create", "before")
	c.WaitSame()
	c.Nodes[2].Kill()
	c.WaitVoters(3)
	c.Nodes[3].Must("leave")
	n.WaitStatus("with the vote returned", func(s api.Status) bool { return len(s.Members) == 3 && floetest.Voters(s) == 3 })
	n.Must("create", "while n3 was away")
	files := map[string]string{"content.txt": stateText(t, n)}
	c.Kill()
	pack(t, r.file("vote.tar.gz"), files, c.Nodes[:3]...)
}

func TestReleaseReturnedVoteCompletesAQuorum(t *testing.T) {
	forEachFixture(t, "vote.tar.gz", func(t *testing.T, archive string) {
		c, dir := unpackCluster(t, archive)
		c.Nodes[0].Start("--join", c.Peers())
		c.Nodes[2].Start("--join", c.Peers())
		c.WaitVoters(3)
		c.Restart()
		wantSavedState(t, dir, c.Nodes...)
	})
}

// writeRestored saves three directories into which the release has restored its backup.
func (r release) writeRestored(t *testing.T) {
	c := floetest.NewCluster(t, 3)
	for _, n := range c.Nodes {
		r.run(t, "restore", r.backup(), "--with-access", "--standby", "--yes", "--data", n.Dir)
	}
	pack(t, r.file("restored.tar.gz"), nil, c.Nodes...)
}

func TestReleaseRestoredDirectoriesStart(t *testing.T) {
	forEachFixture(t, "restored.tar.gz", func(t *testing.T, archive string) {
		original := t.TempDir()
		unpack(t, strings.Replace(archive, ".restored", "", 1), original)
		c, _ := unpackCluster(t, archive)
		useToken(c, original)
		for _, n := range c.Nodes {
			n.Start("--join", c.Peers(), "--bootstrap-expect", "3")
		}
		c.WaitVoters(3)
		_, want, _ := strings.Cut(harness.ReadFile(t, filepath.Join(original, "content.txt")), "\n") // without the cluster's id
		for _, n := range c.Nodes {
			if _, got, _ := strings.Cut(stateText(t, n), "\n"); got != want {
				t.Errorf("node %s: restored\n%s\nwant\n%s", n.ID, got, want)
			}
		}
		awaitVersion(fsm.ProgramVersion, c.Nodes...)
		checkGrantHolds(t, c.Nodes[2], original)
	})
}

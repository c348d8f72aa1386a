package cluster

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"floe/scripts/floetest"
	"floe/transport/http/api"
)

// Only one of three nodes survives. An invalid or unconfirmed "floe recover" changes nothing. A valid command makes the
// survivor the leader, with all its data. The lost nodes learn that they were removed, and can join again after their
// data is deleted.
func TestRecoverAfterLostMajority(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 3)
	n, lost := c.Nodes[0], c.Nodes[1:]
	load := startCreateLoad(t, c.Nodes, "load")
	load.wait(t, 30)
	made := load.stop()
	n.Must("link", made.acked[0], made.acked[1], "-3")
	wantExit(t, floetest.Floe(t, "recover", "--data", n.Dir, "--members", "n1="+n.Peer(), "--yes"), 1, "in use by process")
	c.WaitSame()
	c.Kill()
	checkBadRecoveriesRefused(t, n, lost[0])

	o := floetest.Floe(t, "recover", "--data", n.Dir, "--members", "n1="+n.Peer())
	wantExit(t, o, 1, "nothing was changed; add --yes")
	for _, text := range []string{"voters n1, n2, n3", "changes that the others acknowledged after entry", "n2, n3 will no longer be members"} {
		if !strings.Contains(o.Stdout, text) {
			t.Errorf("stdout lacks %q: %v", text, o)
		}
	}
	for _, node := range c.Nodes {
		if strings.Contains(o.Stderr, node.Peer()+" (connection refused") != (node != n) {
			t.Errorf("want a warning of the other voters only: %v", o)
		}
	}
	o = floetest.Floe(t, "recover", "--data", n.Dir, "--members", "n2="+lost[0].Peer()+",n1="+n.Peer())
	for _, text := range []string{"this node will be emptied", "only the data of n2 is kept", "highest term"} {
		if !strings.Contains(o.Stdout, text) {
			t.Errorf("named second, stdout lacks %q: %v", text, o)
		}
	}
	if o := floetest.Floe(t, "recover", "--data", n.Dir, "--members", "n1="+n.Peer(), "--yes"); o.Exit != 0 || !strings.Contains(o.Stdout, "backup-before-recover-") {
		t.Fatalf("recover: %v, want exit 0 and the name of the backup", o)
	}
	n.Start("--join", c.Peers()) // the flags from its unit file are unchanged
	n.WaitReady()
	checkHasTopics(t, n, made.acked)
	if got := n.Must("links"); !strings.Contains(got, "with cost -3") {
		t.Errorf("links = %s, want a link with cost -3", got)
	}
	if s := n.MustStatus(); s.Leader != "n1" || len(s.Members) != 1 {
		t.Errorf("status = %+v, want n1 as the leader and only member", s)
	}
	n.Must("create", "after")

	// The lost nodes come back together, with their old data.
	for _, ghost := range lost {
		ghost.Start()
	}
	for _, ghost := range lost {
		ghost.WaitStatus("reporting its removal", func(s api.Status) bool {
			return strings.Contains(strings.Join(s.Problems, "\n"), "was removed from cluster")
		})
	}
	if got := topicNames(t, n); !slices.Contains(got, "after") || n.MustStatus().Leader != "n1" {
		t.Errorf("the lost nodes changed the leader or the topics: %v", got)
	}
	for _, ghost := range lost {
		ghost.Kill()
		if err := os.RemoveAll(ghost.Dir); err != nil {
			t.Fatal(err)
		}
		ghost.Start("--join", n.Peer())
	}
	c.WaitVoters(3)
	c.WaitSame()
	for _, x := range c.Nodes {
		checkHasTopics(t, x, append(slices.Clone(made.acked), "after"))
	}
	n.Kill()
	lost[0].Must("create", "without the survivor")
}

// checkBadRecoveriesRefused checks that invalid recover commands fail and leave the data directory unchanged.
func checkBadRecoveriesRefused(t *testing.T, n, other *floetest.Node) {
	t.Helper()
	before := listing(t, n.Dir)
	empty := t.TempDir()
	for name, c := range map[string]struct {
		dir, members string
		exit         int
		wantErr      string
	}{
		"nothing":        {n.Dir, "", 2, "--members"},
		"null":           {n.Dir, "null", 2, "is not ID=HOST:PORT"},
		"json":           {n.Dir, `[{"id":"n1","address":"` + n.Peer() + `"}]`, 2, "is not ID=HOST:PORT"},
		"no address":     {n.Dir, "n1", 2, "is not ID=HOST:PORT"},
		"unknown id":     {n.Dir, "n1=" + n.Peer() + ",n9=" + other.Peer(), 1, "node n9 is not in the cluster"},
		"without itself": {n.Dir, "n2=" + other.Peer(), 1, "not in the member list"},
		"empty":          {empty, "n1=" + n.Peer(), 1, "holds no node data"},
		"nowhere":        {filepath.Join(empty, "none"), "n1=" + n.Peer(), 1, "holds no node data"},
	} {
		o := floetest.Floe(t, "recover", "--data", c.dir, "--members", c.members, "--yes")
		if o.Exit != c.exit || !strings.Contains(o.Stderr, c.wantErr) {
			t.Errorf("%s: %v, want exit %d and %q", name, o, c.exit, c.wantErr)
		}
	}
	if after := listing(t, n.Dir); !maps.Equal(before, after) {
		t.Errorf("refused commands changed the files from %v to %v", before, after)
	}
	if left := listing(t, empty); len(left) != 0 {
		t.Errorf("left in an empty directory: %v", left)
	}
}

// listing returns the contents of all files in dir except the lock file.
func listing(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := contents(t, dir)
	delete(files, filepath.Join(dir, "lock"))
	return files
}

// "floe recover" needs --data, and exactly one of --members and --skip.
func TestRecoverRejectsInvalidFlags(t *testing.T) {
	t.Parallel()
	wantExit(t, floetest.Floe(t, "recover", "--members", "n1=h:1"), 2, "needs --data")
	wantExit(t, floetest.Floe(t, "recover", "--data", "d"), 2, "either --members or --skip")
	wantExit(t, floetest.Floe(t, "recover", "--data", "d", "--members", "n1=h:1", "--skip", "4"), 2, "either --members or --skip")
	n := floetest.StartNode(t, "n1")
	n.Must("create", "A")
	wantExit(t, floetest.Floe(t, "recover", "--data", n.Dir, "--skip", "4"), 1, "in use by process")
	n.Stop()
	wantExit(t, floetest.Floe(t, "recover", "--data", n.Dir, "--skip", "4711"), 1, "nothing was changed")
}

package cluster

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"floe/scripts/floetest"
	"floe/transport/http/api"
)

// An empty list or export would look like that of a cluster without topics.
func TestNodeInNoClusterHasNoStateToRead(t *testing.T) {
	t.Parallel()
	c := floetest.NewCluster(t, 2)
	member, waiting := c.Nodes[0], c.Nodes[1]
	waiting.Start("--join", member.Peer())
	waiting.WaitAnswering()
	dir := filepath.Join(t.TempDir(), "export")
	for _, command := range []string{"topics", "links A", "graph", "routes show", "history", "watch", "export " + dir} {
		wantExit(t, waiting.Floe(append(strings.Fields(command), "--stale", "--timeout", "1s")...), api.ExitUnreachable, "in no cluster")
	}
	if _, err := os.Stat(dir); err == nil {
		t.Error("the export wrote files")
	}
	waiting.Must("status", "--stale")
	waiting.Must("members", "--stale")

	member.Start()
	member.WaitReady()
	waiting.WaitReady()
	member.Must("create", "A")
	if got := topicNames(t, waiting, "--stale"); !slices.Equal(got, []string{"A"}) {
		t.Errorf("topics after the join: %v", got)
	}
}

package cluster

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"floe/scripts/floetest"
	"floe/transport/http/api"
)

const asideHost = "127.254.0.30" // see spoolHost

// writeSetAside kills a node that runs on a restored state, beside the durable backlog that the restore has set aside.
func (r release) writeSetAside(t *testing.T) {
	n := r.startNode(t)
	n.Must("create", "A")
	n.Must("policy", "set", "A", "--durable", "--keep", fixtureKeep)
	subscribeForever(t, n, "A", "A:tcp -h "+asideHost+" -p 10001")
	backup := filepath.Join(t.TempDir(), "backup")
	r.run(t, "backup", "--addr", n.HTTP(), backup)
	publishNumbered(t, n, durableEvents/2, durableEvents)
	n.Kill()
	r.run(t, "restore", backup, "--yes", "--data", n.Dir)
	n.Start()
	n.WaitReady()
	publishNumbered(t, n, 0, durableEvents/2) // these arrive before the salvaged events
	n.Kill()
	pack(t, r.file("aside.tar.gz"), nil, n)
}

func TestReleaseSetAsideDirectoryIsReportedAndSalvaged(t *testing.T) {
	forEachFixture(t, "aside.tar.gz", func(t *testing.T, archive string) {
		received := serveSubscribersAt(t, asideHost, nil)
		n, _ := startUnpacked(t, archive)
		aside := firstMatch(t, filepath.Join(n.Dir, "backup-before-restore-*"))
		n.WaitStatus("reporting the directory", func(s api.Status) bool {
			return strings.Contains(strings.Join(slices.Concat(s.Problems, s.Warnings), "\n"), aside)
		})
		wantExit(t, floetest.Floe(t, "salvage", aside), 0)
		n.Must("pub", "A", "--replay", firstMatch(t, filepath.Join(aside, "*.jsonl")), "--speed", "max")
		wantNumbered(t, received, "A", durableEvents)
	})
}

func firstMatch(t *testing.T, pattern string) string {
	t.Helper()
	paths, err := filepath.Glob(pattern)
	if err != nil || len(paths) == 0 {
		t.Fatalf("nothing matches %s: %v", pattern, err)
	}
	return paths[0]
}

package ice

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
)

// releaseDir has the data of former releases; see its README.
const releaseDir = "../cluster/testdata/releases/"

// keepDataIn puts the replicas' directories below one parent.
func (r *listedReplicas) keepDataIn(parent string) {
	for id := range r.dirs {
		r.dirs[id] = filepath.Join(parent, fmt.Sprint("db", id))
		if err := os.MkdirAll(r.dirs[id], 0o700); err != nil {
			r.t.Fatal(err)
		}
	}
}

// writeFormerHosts saves the replicas of a release after replica 3 has replaced replica 2, which does not know that yet.
func (r listedReplicas) writeFormerHosts(release string) {
	releases := strings.Fields(harness.ReadFile(r.t, releaseDir+"releases.txt"))
	if i := slices.Index(releases, release); i >= 0 { // or else it is this build
		r.program = floetest.BuildRelease(r.t, releases[i+1])
	}
	dir := r.t.TempDir()
	r.keepDataIn(dir)
	r.start("012", 0, 1, 2)
	r.create("a", 0, 1, 2)
	r.running[2].Kill()
	r.stop(0, 1)
	r.start("013", 0, 1, 3)
	r.awaitMembers("node0 node1 node3")
	r.create("b", 0, 1, 3)
	for _, id := range []int{0, 1, 3} {
		r.running[id].Kill()
	}
	harness.RunTool(r.t, "tar", "-czf", releaseDir+release+".hosts.tar.gz", "-C", dir, ".")
}

func TestReleaseFormerHostLearnsOfItsRemoval(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	withListedReplicas(t, floetest.Binary(), func(r *listedReplicas) {
		if release := os.Getenv("FLOE_TEST_KEEP"); release != "" {
			r.writeFormerHosts(release)
		}
		archives, err := filepath.Glob(releaseDir + "*.hosts.tar.gz")
		if err != nil || len(archives) == 0 {
			t.Fatalf("no fixtures: %v", err)
		}
		for _, archive := range archives {
			dir := t.TempDir()
			r.keepDataIn(dir)
			harness.RunTool(t, "tar", "-xzf", archive, "-C", dir)
			r.start("013", 0, 1, 3)
			r.create("c", 0, 1, 3)
			awaitTopics(t, r.at(0), "a b c")
			r.start("012", 2)
			r.awaitOutput(2, "status", "was removed")
			r.awaitClientsSentAway(r.ips[2])
			if admitted(t, r.ips[4], r.ips[0]+":9102", peerGreeting) {
				t.Error("a host that never had a member is admitted")
			}
			r.stop(0, 1, 2, 3)
		}
	})
}

package cluster

import (
	"debug/buildinfo"
	"fmt"
	"os"
	"os/exec"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
)

const mb = 1 << 20

// An idle node takes about 30 MB, and one with 10,000 topics about 60 MB. Start times are only logged.
func TestMemoryFootprintStaysWithinLimits(t *testing.T) {
	t.Parallel()
	build, err := buildinfo.ReadFile(floetest.Binary())
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Contains(build.Settings, debug.BuildSetting{Key: "CGO_ENABLED", Value: "0"}) {
		needs.Missing(t, "CGO_ENABLED=0, as in a release and in scripts/test --all: the C library adds to a node's memory")
	}
	n := floetest.NewNode(t, "n1")
	n.Program = installedCopy(t)
	first := startTime(t, n)
	idle := n.RSS()
	t.Logf("fresh node: serving after %v, %.1f MB", first, float64(idle)/mb)
	n.Stop()
	again := startTime(t, n)
	t.Logf("restarted: serving after %v", again)

	var graph strings.Builder
	for i := range 10_000 {
		fmt.Fprintf(&graph, "create topic-%05d\n", i)
	}
	o := floetest.FloeInput(t, graph.String(), "apply", "-", "--addr", n.HTTP())
	if o.Exit != 0 {
		t.Fatal(o)
	}
	made := n.RSS()
	n.Stop()
	loaded := startTime(t, n)
	if got := len(topicNames(t, n)); got != 10_000 {
		t.Errorf("%d topics after the restart", got)
	}
	settled := n.RSS()
	t.Logf("10 000 topics: %.1f MB where they were made, %.1f MB after a restart, serving after %v", float64(made)/mb, float64(settled)/mb, loaded)
	n.Kill()
	crashed := startTime(t, n)
	t.Logf("10 000 topics after kill -9: serving after %v", crashed)
	// Four fifths of this are pages of the binary, of which the kernel maps a varying number. scripts/bench checks the
	// 30 MB target without an allowance.
	if idle > (30+4)*mb {
		t.Errorf("an idle node takes %.1f MB", float64(idle)/mb)
	}
	// Listing the topics leaves up to 16 MiB of garbage, depending on when the collector last ran, so the limit allows
	// for that. scripts/bench checks the 60 MB target without this allowance.
	if settled > (60+16)*mb {
		t.Errorf("10 000 topics take %.1f MB", float64(settled)/mb)
	}
	for _, took := range []time.Duration{first, again, loaded, crashed} {
		floetest.CheckTime(t, "a start", took, 30*time.Second)
	}
}

// installedCopy returns a copy of the binary. The linker writes through a memory mapping, and the kernel may then keep its
// file in larger pages, which add 3 MB to the same program's resident size.
func installedCopy(t *testing.T) string {
	t.Helper()
	path := fmt.Sprint(floetest.Binary(), ".", os.Getpid())
	t.Cleanup(func() { os.Remove(path) })
	// In this process, the child of a parallel test could inherit the open file, which then could not be executed.
	if out, err := exec.Command("cp", floetest.Binary(), path).CombinedOutput(); err != nil {
		t.Fatalf("cp: %v: %s", err, out)
	}
	return path
}

// startTime starts a single-node cluster and returns the time until it is ready.
func startTime(t *testing.T, n *floetest.Node) time.Duration {
	t.Helper()
	begun := time.Now()
	n.Start()
	n.WaitReady()
	return time.Since(begun)
}

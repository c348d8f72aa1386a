package cluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"floe/scripts/floetest"
)

const mb = 1 << 20

// Without the pages of files, an idle node takes about 7 MB, and one with 10,000 topics about 20 MB.
func TestMemoryFootprintStaysWithinLimits(t *testing.T) {
	t.Parallel()
	n := floetest.NewNode(t, "n1")
	first := startTime(t, n)
	idle := n.AnonRSS()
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
	made := n.AnonRSS()
	n.Stop()
	loaded := startTime(t, n)
	if got := len(topicNames(t, n)); got != 10_000 {
		t.Errorf("%d topics after the restart", got)
	}
	settled := n.AnonRSS()
	t.Logf("10 000 topics: %.1f MB where they were made, %.1f MB after a restart, serving after %v", float64(made)/mb, float64(settled)/mb, loaded)
	n.Kill()
	crashed := startTime(t, n)
	t.Logf("10 000 topics after kill -9: serving after %v", crashed)

	if idle > 12*mb {
		t.Errorf("an idle node takes %.1f MB", float64(idle)/mb)
	}
	// Listing the topics leaves up to 16 MiB of garbage, depending on when the collector last ran, so the limit allows
	// for that.
	if settled > (25+16)*mb {
		t.Errorf("10 000 topics take %.1f MB", float64(settled)/mb)
	}
	for _, took := range []time.Duration{first, again, loaded, crashed} {
		floetest.CheckTime(t, "a start", took, 30*time.Second)
	}
}

// startTime starts a single-node cluster and returns the time until it is ready.
func startTime(t *testing.T, n *floetest.Node) time.Duration {
	t.Helper()
	begun := time.Now()
	n.Start()
	n.WaitReady()
	return time.Since(begun)
}

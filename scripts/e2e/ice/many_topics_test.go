package ice

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
	"floe/transport/http/api"
)

// icestormadmin lists 10,000 topics on three nodes, and creating the last thousand costs about as much as creating the
// first. The cost is measured in CPU time, which does not depend on the machine's load.
func TestTenThousandTopicsOnThreeNodes(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	c := harness.StartThreeNodes(t)
	s := harness.Service(c.WaitLeader())
	create := func(prefix string, count, inflight int) (cpu time.Duration) {
		t.Helper()
		before := cpuTime(t, c.Nodes)
		call(t, s, "create-many", "--count", fmt.Sprint(count), "--inflight", fmt.Sprint(inflight), "--prefix", prefix)
		return cpuTime(t, c.Nodes) - before
	}
	first := create("first-", 1000, 16)
	create("topic-", 8000, 64)
	last := create("last-", 1000, 16)
	floetest.CheckTime(t, "processing the last thousand", last, 3*first) // the ratio would be 10 if each create scanned all topics
	var want []string
	for prefix, count := range map[string]int{"first-": 1000, "topic-": 8000, "last-": 1000} {
		for i := range count {
			want = append(want, fmt.Sprint(prefix, i))
		}
	}
	slices.Sort(want)
	c.WaitSame()
	for _, n := range c.Nodes {
		if got := admin(t, harness.Service(n), "topics"); got != strings.Join(want, "\n")+"\n" {
			t.Errorf("%s: icestormadmin lists %d topics", n.ID, strings.Count(got, "\n"))
		}
		if got := harness.List[api.Topic](n, t, "topics"); len(got) != len(want) {
			t.Errorf("%s: %d topics, want %d", n.ID, len(got), len(want))
		}
	}
	// The proxies in such a long list have fewer endpoints, but still work.
	peers.Publish(t, harness.Service(c.Nodes[1]), peers.CPP, "last-999")
}

// cpuTime returns the total CPU time of the nodes' processes, at 10 ms resolution (utime and stime in
// proc_pid_stat(5)).
func cpuTime(t *testing.T, nodes []*floetest.Node) time.Duration {
	t.Helper()
	var sum time.Duration
	for _, n := range nodes {
		b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", n.PID()))
		if err != nil {
			t.Fatal(err)
		}
		fields := strings.Fields(string(b[bytes.LastIndexByte(b, ')')+1:]))
		for _, field := range fields[11:13] {
			ticks, err := strconv.Atoi(field)
			if err != nil {
				t.Fatal(err)
			}
			sum += time.Duration(ticks) * 10 * time.Millisecond
		}
	}
	return sum
}

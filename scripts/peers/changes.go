package peers

import (
	"fmt"
	"testing"
	"time"
)

// ChangeAndPublish runs a Python client that changes the graph at one node and at once publishes through another, for
// each pair of nodes. It returns the events that did not obey their change, and the duration of the slowest change.
func ChangeAndPublish(t testing.TB, nodes ...Service) (wrong []string, slowest time.Duration) {
	t.Helper()
	args := []string{script(t, "py", "changes.py")}
	for _, n := range nodes {
		args = append(args, n.Manager)
	}
	p := start(t, must(t, python), args...)
	var checks, count, ms int
	if _, err := fmt.Sscan(p.WaitLine("summary"), &checks, &count, &ms); err != nil || checks == 0 {
		t.Fatalf("changes.py printed %q: %v", p.Lines(), err)
	}
	return p.Lines()[:count], time.Duration(ms) * time.Millisecond
}

package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/suite/lab"
)

// A node's network interface goes down and up repeatedly. The same process serves again each time, and leaks no
// goroutines or descriptors.
func TestNodeRecoversFromInterfaceFlaps(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	needs.Tool(t, "python3")
	l := startLab(t, lab.Config{Nodes: 3, Binary: floetest.Binary()})
	victim, other := l.Nodes[0], l.Nodes[1]
	waitOutput(t, l, other, "members --json", `"voter": true`, 3)
	process, before := victim.Process, map[string]int{}
	for _, name := range []string{"go_goroutines", "process_open_fds"} {
		before[name] = gaugeInLab(t, l, victim, name)
	}
	for round := range 5 {
		setInterface(t, victim, false)
		waitOutput(t, l, other, "members", "unreachable", 1)
		graph := filepath.Join(t.TempDir(), "graph") // unlike create, apply is safe to retry
		if err := os.WriteFile(graph, fmt.Appendf(nil, "create t%d\n", round), 0o644); err != nil {
			t.Fatal(err)
		}
		waitOutput(t, l, other, "apply "+graph, "unreachable", 0)
		setInterface(t, victim, true)
		waitOutput(t, l, victim, "topics", fmt.Sprintf("t%d\n", round), 1)
		waitOutput(t, l, other, "members", "unreachable", 0)
	}
	if victim.Process != process || !victim.Running() {
		t.Error("the node was restarted")
	}
	floetest.Eventually(t, floetest.Patience, func() error {
		for name, was := range before {
			if is := gaugeInLab(t, l, victim, name); is > was+20 {
				return fmt.Errorf("%s is %d, was %d", name, is, was)
			}
		}
		return nil
	})
}

func setInterface(t *testing.T, n *lab.Node, up bool) {
	t.Helper()
	if err := n.Interface(up); err != nil {
		t.Fatal(err)
	}
}

func gaugeInLab(t *testing.T, l *lab.Lab, n *lab.Node, name string) int {
	t.Helper()
	out, err := l.Output(t.Context(), "python3", "-c", "import urllib.request,sys; print(urllib.request.urlopen(sys.argv[1], timeout=10).read().decode())", "http://"+n.HTTP()+"/metrics")
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(out, "\n"+name+" ")
	count, err := strconv.Atoi(strings.Fields(rest + " none")[0])
	if err != nil {
		t.Fatal(err)
	}
	return count
}

package monitor

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
	"floe/cmd/node/internal/cli/command"
	"floe/transport/http/api"
)

func TestStatusOfALargeClusterFitsAScreen(t *testing.T) {
	text := func(nodes, down int, all bool) string {
		st := api.Status{Node: "n40"}
		for i := range nodes {
			n := api.NodeReport{ID: fmt.Sprint("n", i), Role: "non-voter", Answers: true, Version: "v1", Lag: uint64(i % 5), Events: api.Counts{Dropped: 2}}
			if i >= nodes-down {
				n.Role, n.Answers = "unreachable", false
				st.Problems = append(st.Problems, "node "+n.ID+" can't be reached")
			}
			st.Nodes, st.Members = append(st.Nodes, n), append(st.Members, api.Member{ID: n.ID, Voter: i < 3})
		}
		var out strings.Builder
		printStatus((&command.Session{Process: command.Process{Out: &out}}), st, all)
		return out.String()
	}
	for _, c := range []struct {
		nodes, down int
		all         bool
		rows        int
		want        string
	}{
		{50, 0, false, 50, "\nn49 "},
		{103, 30, true, 103, "node n102 can't be reached"},
		{103, 0, false, 4, "other non-voters: 99 healthy (v1; lag up to 4, 0 queued, 198 dropped)"},
		{103, 1, false, 5, "\nn102 "},
		{103, 30, false, 14, "20 with problems, 69 healthy"},
		{103, 30, false, 14, "\n  and 20 more\n"},
	} {
		got := text(c.nodes, c.down, c.all)
		if rows := strings.Count(got, " true ") + strings.Count(got, " false "); rows != c.rows || !strings.Contains(got, c.want) {
			t.Errorf("%+v: %d rows in\n%s", c, rows, got)
		}
	}
}

func TestStatusPrintsNoZeroForAHiddenCounter(t *testing.T) {
	for _, c := range []struct {
		name   string
		nodes  int
		hidden bool
		want   string
	}{
		{name: "idle", nodes: 1, want: "0 B 0 0 0"},
		{name: "hidden", nodes: 1, hidden: true, want: "0 B 0 - -"},
		{name: "hidden in a summary", nodes: 60, hidden: true, want: "60 healthy (v1; lag up to 0); see floe status --all"},
	} {
		st := api.Status{CountersHidden: c.hidden}
		for i := range c.nodes {
			st.Nodes = append(st.Nodes, api.NodeReport{ID: fmt.Sprint("n", i), Role: "non-voter", Answers: true, Version: "v1"})
		}
		st.Node = "other"

		var out strings.Builder
		printStatus(&command.Session{Process: command.Process{Out: &out}}, st, false)
		got := strings.Join(strings.Fields(out.String()), " ")
		if !strings.HasSuffix(got, c.want) || !strings.Contains(got, "digest - topics 0 data - ") {
			t.Errorf("%s: want dashes for the digest and the data, and the end %q, got %q", c.name, c.want, got)
		}
	}
}

func TestStatusStartsWithItsVerdict(t *testing.T) {
	for want, st := range map[string]api.Status{
		"healthy":               {Leader: "n1"},
		"healthy, 2 warnings":   {Leader: "n1", Warnings: []string{"a", "b"}},
		"2 problems, 1 warning": {Leader: "n1", Problems: []string{"a", "b"}, Warnings: []string{"c"}},
		"1 problem":             {Problems: []string{"a"}},
		"without a leader":      {},
	} {
		var out strings.Builder
		printStatus(&command.Session{Process: command.Process{Out: &out}}, st, false)
		if !strings.HasPrefix(out.String(), "status     "+want+"\ncluster ") {
			t.Errorf("want the verdict %q at the top of\n%s", want, out.String())
		}
	}
}

func TestFindingIsOneLineInAPipeAndEndsWithItsCodeIfItHasOne(t *testing.T) {
	long := strings.Repeat("word ", 60) + "end"
	st := api.Status{Problems: []string{long, "without a code"}, Findings: []api.StatusFinding{{Code: "spool", Text: long}}}
	var out strings.Builder
	printStatus(&command.Session{Process: command.Process{Out: &out}}, st, false)
	if want := "\nproblems:\n  " + long + " [spool]\n  without a code\n"; !strings.HasSuffix(out.String(), want) {
		t.Errorf("got %q, want the end %q", out.String(), want)
	}
}

func TestStatusOfANodeHasTheCodeAndTopicOfAFinding(t *testing.T) {
	address := clitest.WithDurableBacklog(t)
	var st api.Status
	clitest.WaitFor(t, func() bool {
		st = clitest.StatusOf(t, address)
		return len(st.Warnings) > 0
	})
	if t.Failed() {
		return
	}
	want := api.StatusFinding{Code: "backlog", Warning: true, Topic: "orders", Text: st.Warnings[0]}
	if !slices.Contains(st.Findings, want) || !slices.Contains(st.Nodes[0].Findings, want) {
		t.Errorf("got %+v and the node's %+v, want %+v in both", st.Findings, st.Nodes[0].Findings, want)
	}
}

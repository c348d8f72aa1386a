package monitor

import (
	"fmt"
	"strings"
	"testing"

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

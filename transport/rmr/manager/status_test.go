package manager

import (
	"strings"
	"testing"

	"floe/fsm"
	"floe/routing/derive"
)

func TestProblemsNameUnreachableReceiversThatStayInTheTable(t *testing.T) {
	g := newFakeNode(t)
	g.load(t, "mse|100|-1|loaded:1;withdrawn:1,up:1")
	g.must(t, fsm.SetProbed{Dead: []string{"withdrawn:1"}}, fsm.ChangeFacts{Changes: []derive.Change{
		{Kind: derive.Subscribe, SubID: 1, Endpoint: "derived:1"},
		{Kind: derive.Subscribe, SubID: 1, Endpoint: "up:1"},
		{Kind: derive.Subscribe, SubID: 2, Endpoint: "last:1"},
		{Kind: derive.AddRoute, Route: &derive.Route{MType: 101, SubID: -1, Groups: [][]string{{"manual:1"}}}},
		{Kind: derive.SetUnreachable, Endpoints: []string{"derived:1", "last:1", "loaded:1", "manual:1", "withdrawn:1"}},
	}})
	if got := strings.Join(Problems(g.View()), "\n"); !strings.HasSuffix(got, "(see floe routes show): last:1, loaded:1, manual:1") {
		t.Errorf("problems = %q, want last:1, loaded:1 and manual:1 as blocking", got)
	}
}

package server

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/cluster"
	"floe/transport/http/api"
	"floe/transport/native"
)

func TestLostStreamsOfAnUnreachableNodeAreNotListed(t *testing.T) {
	members := []cluster.MemberInfo{{ID: "n1", Role: "unreachable"}, {ID: "n10", Role: "follower"}, {ID: "n3", Role: "unreachable"}}
	want := []string{"node n1 is unreachable", native.LostStream("n10"), native.LostStream("n3")}
	all := append([]string{native.LostStream("n1"), "node n2: " + native.LostStream("n1")}, want...)
	if got := findingTexts(withoutLostStreams(nodeProblems(all...), members, map[string]api.NodeReport{"n3": {}})); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestFindingsOfOtherNodesKeepTheirCodesAndNameTheNodeOnce(t *testing.T) {
	failed := api.StatusFinding{Code: "events_failed", Topic: "A", Text: "set aside on node n2"}
	waiting := api.StatusFinding{Code: "backlog", Warning: true, Topic: "A", Text: "waiting"}
	shared := api.StatusFinding{Code: "routes", Text: "no routes"}
	nodes := []api.NodeReport{
		{ID: "n2", Answers: true, Findings: []api.StatusFinding{{Code: "spool", Text: "full"}, waiting, failed, shared}},
		{ID: "n3", Answers: true, Findings: []api.StatusFinding{{Code: "spool", Text: "full"}, waiting, {Warning: true, Text: "open"}}},
	}
	got := []api.StatusFinding{shared}
	for _, r := range nodes {
		got = addProblemsOf(got, r)
	}
	got = append(got, mergeWarnings(nodes)...)
	want := []api.StatusFinding{shared, {Code: "spool", Text: "node n2: full"}, failed, {Code: "spool", Text: "node n3: full"},
		{Warning: true, Text: "node n3: open"}, waiting}
	if !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestProblemsOfATooOldMemberAreLeftOut(t *testing.T) {
	n := openIn(t, t.TempDir(), "")
	defer n.Close()
	members := []cluster.MemberInfo{{ID: "old", TooOld: true}, {ID: "new"}}
	reports := map[string]api.NodeReport{
		"old": {Answers: true, Findings: []api.StatusFinding{{Text: "skip the entry"}}},
		"new": {Answers: true, Findings: []api.StatusFinding{{Text: "the disk is full"}}},
	}

	out := api.Status{Node: n.cluster.ID()}
	nodesAPI{n}.addReports(&out, nil, members, reports, nil, time.Now())
	if got := fmt.Sprint(out.Problems); strings.Contains(got, "skip") || !strings.Contains(got, "the disk is full") {
		t.Errorf("problems = %s", got)
	}
}

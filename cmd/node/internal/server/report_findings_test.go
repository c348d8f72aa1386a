package server

import (
	"slices"
	"testing"

	"floe/cluster/finding"
	"floe/transport/http/api"
)

func TestFindingsKeepTheirCodeAndTopic(t *testing.T) {
	got := findingValues(finding.List{
		{Code: finding.EventsFailed, Topic: "orders", Text: "3 events failed"},
		{Code: finding.Backlog, Text: "events wait"},
	})
	want := []api.StatusFinding{
		{Code: "events_failed", Topic: "orders", Text: "3 events failed"},
		{Code: "backlog", Warning: true, Text: "events wait"},
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestProblemsOfAnotherNodeNameItOnce(t *testing.T) {
	shared := api.StatusFinding{Code: "routes", Text: "no route table"}
	var r api.NodeReport
	r.ID = "n2"
	r.Findings = []api.StatusFinding{
		shared,
		{Code: "spool", Topic: "orders", Text: "disk is full"},
		{Code: "events_failed", Topic: "orders", Text: "3 events failed on n2"},
		{Code: "events_failed", Text: "a file is unreadable"},
		{Code: "backlog", Warning: true, Text: "events wait"},
	}
	got := findingTexts(addProblemsOf([]api.StatusFinding{shared}, r))
	want := []string{"no route table", "node n2: disk is full", "3 events failed on n2", "node n2: a file is unreadable"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

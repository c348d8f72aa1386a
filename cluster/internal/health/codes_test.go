package health

import (
	"maps"
	"testing"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/finding"
)

func TestProblemsCarryTheirCode(t *testing.T) {
	p := NewProblems(hclog.NewNullLogger())
	p.Set("disk", "disk is full")
	p.SetAs(finding.Membership, "name", "two nodes have one name")
	p.SetAs(finding.Membership, "cleared", "a member is missing")
	p.SetAs(finding.Membership, "cleared", "")
	want := map[string]finding.Finding{
		"disk": {Code: finding.Node, Text: "disk is full"},
		"name": {Code: finding.Membership, Text: "two nodes have one name"},
	}
	if got := p.Findings(); !maps.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

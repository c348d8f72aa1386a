package server

import (
	"slices"
	"testing"
)

func TestAppThatTheLeaderReportsIsNotRepeated(t *testing.T) {
	const (
		leader  = "node n1: " + receiversPhrase + " xa:1 (connection refused), b:10 (connection refused); start it"
		manager = "node n2: RMR applications of the RIC are unreachable " + appsPhrase
	)
	for _, c := range []struct{ problems, want []string }{
		{[]string{manager + "xa:1"}, []string{manager + "xa:1"}},
		{[]string{manager + "b:10, xa:1", leader, "other"}, []string{leader, "other"}},
		{[]string{leader, manager + "a:1, b:1, b:10"}, []string{leader, manager + "a:1, b:1"}},
		{[]string{leader, manager + "b:10, xa:1 and 2 more"}, []string{leader, manager + "xa:1 and 2 more"}},
	} {
		if got := withoutRepeatedApps(c.problems); !slices.Equal(got, c.want) {
			t.Errorf("%q became %q, want %q", c.problems, got, c.want)
		}
	}
}

package server

import (
	"fmt"
	"slices"
	"testing"

	"floe/fsm"
	"floe/routing/derive"
	"floe/scripts/floetest"
	"floe/scripts/rmrapp"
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
		if got := findingTexts(withoutRepeatedApps(nodeProblems(c.problems...))); !slices.Equal(got, c.want) {
			t.Errorf("%q became %q, want %q", c.problems, got, c.want)
		}
	}
}

func TestProberAndManagerReportAStoppedAppOnce(t *testing.T) {
	t.Parallel()
	n := runSingleNode(t, map[string]string{"peer": ":0", "http": ":0", "rtg": ":0"})
	app, err := rmrapp.Start(rmrapp.Config{RouteManager: n.listening["rtg"]})
	if err != nil {
		t.Fatal(err)
	}
	defer app.Close()
	register := fsm.ChangeFacts{Changes: []derive.Change{
		{Kind: derive.PutE2T, E2T: app.ID()},
		{Kind: derive.Subscribe, SubID: 1, Endpoint: app.ID()},
	}}
	floetest.Eventually(t, floetest.Patience, func() error {
		if _, err := n.cluster.Propose(t.Context(), register, "test"); err != nil {
			return err
		}
		if a, _ := n.cluster.View().App(app.ID()); a.Acked == 0 {
			return fmt.Errorf("the application has no table: %+v", a)
		}
		return nil
	})

	app.Close()
	var ofProber, ofManager []string
	floetest.Eventually(t, floetest.Patience, func() error {
		ofProber = n.prober.ReceiverProblems()
		ofManager = n.manager.Problems()
		if len(ofProber) == 0 || len(ofManager) == 0 {
			return fmt.Errorf("the problems are %q and %q", ofProber, ofManager)
		}
		return nil
	})
	if got := findingTexts(withoutRepeatedApps(nodeProblems(slices.Concat(ofManager, ofProber)...))); !slices.Equal(got, ofProber) {
		t.Errorf("got %q, want only %q", got, ofProber)
	}
}

package e2e

import (
	"fmt"
	"testing"

	"floe/scripts/floetest"
	"floe/scripts/peers"
	"floe/scripts/rmrapp"
)

func startWithNonVoter(t *testing.T) (voter, local *floetest.Node) {
	t.Helper()
	voter, local = startNode(t), floetest.NewNode(t, "local", "--non-voter")
	local.Start("--join", voter.Peer())
	local.WaitReady()
	return voter, local
}

func TestIcePublishersStayOnTheirNonVoter(t *testing.T) {
	t.Parallel()
	voter, local := startWithNonVoter(t)
	local.Must("create", "t")
	runs := [][]string{
		{"--mode", "twoway"}, {"--mode", "oneway"}, {"--mode", "batch"},
		{"--mode", "datagram", "--Ice.Default.EndpointSelection=Ordered"},
	}
	sub := peers.Subscribe(t, service(local), peers.CPP, "t")
	for i, args := range runs {
		peers.Publish(t, service(local), peers.CPP, "t", append(args, "--publisher", fmt.Sprint(i+1))...)
		sub.WaitEvents(i + 1)
	}
	for n, want := range map[*floetest.Node]int{voter: 0, local: len(runs)} {
		floetest.Eventually(t, floetest.Patience, func() error {
			if got, err := metric(n, "floe_events_offered_total"); err != nil || int(got) != want {
				return fmt.Errorf("%s forwarded %v events, want %d; error: %v", n.ID, got, want, err)
			}
			return nil
		})
	}
}

func TestRMRProgramReturnsToItsNonVoter(t *testing.T) {
	t.Parallel()
	voter, local := startWithNonVoter(t)
	if _, err := operator(t, local).LoadRoutes(patient(t), "newrt|start\nmse|1000|-1|"+local.IP+":9\nnewrt|end\n", nil); err != nil {
		t.Fatal(err)
	}
	local.Must("routes", "relay", "on")
	app, err := rmrapp.Start(asking(local, rmrapp.Config{Listen: local.IP + ":0", Forgiving: true}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(app.Close)
	servedOnlyBy := func(n *floetest.Node) {
		t.Helper()
		err := app.Wait(patient(t), "served and relayed by "+n.ID, func(a *rmrapp.App) bool {
			last, _ := a.Last()
			return nodeOf(last.ID) == n.ID && fmt.Sprint(a.Lookup(1000, -1, "")) == "[["+rmrOf(n)+"]]"
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	servedOnlyBy(local)
	floetest.Eventually(t, floetest.Patience, func() error {
		if by, err := servedBy(voter); by[app.ID()] == "" {
			return fmt.Errorf("the program is not registered yet; error: %v", err)
		}
		return nil
	})
	local.Kill()
	servedOnlyBy(voter)
	local.Start()
	servedOnlyBy(local)
	if faults := app.Faults(); len(faults) > 0 {
		t.Error(faults)
	}
}

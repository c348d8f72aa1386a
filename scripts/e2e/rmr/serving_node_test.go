package rmr

import (
	"fmt"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/rmrapp"
	"floe/transport/http/api"
)

// A drained node hands its applications over to other nodes, and serves applications again after --undo. No application
// misses a change.
func TestDrainMovesApplications(t *testing.T) {
	c := floetest.StartCluster(t, 3)
	drained, other := c.Nodes[1], c.Nodes[2]
	operator := clusterClient(t, c.Nodes...)
	load := func(endpoint string) {
		t.Helper()
		if _, err := operator.LoadRoutes(t.Context(), "newrt|start\nmse|700|-1|"+endpoint+"\nnewrt|end|1\n", nil); err != nil {
			t.Fatal(err)
		}
	}
	load("127.0.0.9:1")
	apps := harness.StartApps(t, 4, func(int) rmrapp.Config { return harness.WithRouteManager(drained, rmrapp.Config{}) })
	waitTables(t, apps, routeTable(drained))
	served := func(by string) func([]api.App) error {
		return func(all []api.App) error {
			for _, a := range all {
				if (a.Node == drained.ID) != (by == drained.ID) {
					return fmt.Errorf("%s is served by %s", a.Name, a.Node)
				}
			}
			if len(all) != len(apps) {
				return fmt.Errorf("%d of %d apps", len(all), len(apps))
			}
			return nil
		}
	}
	waitApps(t, other, served(drained.ID))
	drained.Must("drain")
	waitApps(t, other, served(other.ID))
	load("127.0.0.9:2")
	waitTables(t, apps, routeTable(other))

	drained.Must("drain", "--undo")
	late := harness.StartApps(t, 1, func(int) rmrapp.Config { return harness.WithRouteManager(drained, rmrapp.Config{}) })
	waitTables(t, late, routeTable(other))
	waitApps(t, other, func(all []api.App) error {
		for _, a := range all {
			if a.Name == late[0].ID() && a.Node != drained.ID {
				return fmt.Errorf("%s is served by %s", a.Name, a.Node)
			}
		}
		return nil
	})
	load("127.0.0.9:3")
	waitTables(t, apps, routeTable(other))
	waitTables(t, late, routeTable(other))
	harness.CheckTableHistory(t, apps)
}

func TestApplicationReturnsToItsRestartedNonVoter(t *testing.T) {
	t.Parallel()
	voter, local := harness.StartWithNonVoter(t)
	if _, err := clusterClient(t, local).LoadRoutes(harness.Context(t), "newrt|start\nmse|1000|-1|"+local.IP+":9\nnewrt|end\n", nil); err != nil {
		t.Fatal(err)
	}
	local.Must("routes", "relay", "on")
	app, err := rmrapp.Start(harness.WithRouteManager(local, rmrapp.Config{Listen: local.IP + ":0", Forgiving: true}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(app.Close)
	servedOnlyBy := func(n *floetest.Node) {
		t.Helper()
		err := app.Wait(harness.Context(t), "served and relayed by "+n.ID, func(a *rmrapp.App) bool {
			last, _ := a.Last()
			return harness.NodeOfTable(last.ID) == n.ID && fmt.Sprint(a.Lookup(1000, -1, "")) == "[["+harness.RMRAddr(n)+"]]"
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	servedOnlyBy(local)
	floetest.Eventually(t, floetest.Patience, func() error {
		if by, err := servedBy(voter); by[app.ID()] == "" {
			return fmt.Errorf("the application is not registered yet; error: %v", err)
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

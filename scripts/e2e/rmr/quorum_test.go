package rmr

import (
	"context"
	"errors"
	"syscall"
	"testing"
	"time"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/rmrapp"
	"floe/transport/http/api"
)

// observationTime is how long a node without quorum is watched. It exceeds the interval at which a node reconnects to a
// lost application.
const observationTime = 3 * time.Second

// A node without quorum responds to table requests from its local replica, but pushes no tables on its own. Once quorum
// is back, all applications catch up.
func TestNodeWithoutQuorumRespondsButDoesNotPush(t *testing.T) {
	t.Parallel()
	c := harness.StartThreeNodes(t)
	alone, others := c.Nodes[0], c.Nodes[1:]
	harness.LoadRoutes(t, alone, "newrt|start\nmse|1|-1|a:1\nnewrt|end|1\n")
	apps := harness.StartApps(t, 2, func(int) rmrapp.Config { return harness.WithRouteManager(alone, rmrapp.Config{}) })
	waitTables(t, apps, routeTable(alone))
	for _, n := range others {
		n.Signal(syscall.SIGSTOP)
	}
	alone.WaitStatus("without a leader", func(s api.Status) bool { return s.Leader == "" })
	text := alone.Must("routes", "show", "--stale")
	apps[0].DropConnections()
	tables := len(apps[0].History())
	late := harness.StartApp(t, alone, rmrapp.Config{}) // sends its first request without quorum
	waitTables(t, rmrapp.Fleet{late}, text)
	if err := apps[1].Restart(); err != nil { // a registered application requests again
		t.Fatal(err)
	}
	waitTables(t, rmrapp.Fleet{apps[1]}, text)
	more := func(a *rmrapp.App) bool { return len(a.History()) > tables }
	watched, cancel := context.WithTimeout(context.Background(), observationTime)
	defer cancel()
	if err := apps[0].Wait(watched, "sent another table", more); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a node without quorum pushed an unrequested table: %v", apps[0].History())
	}
	for _, n := range others {
		n.Signal(syscall.SIGCONT)
	}
	if err := apps[0].Wait(harness.Context(t), "sent a table again", more); err != nil {
		t.Error(err)
	}
	c.WaitVoters(3)
	harness.LoadRoutes(t, others[0], "updatert|start\nmse|2|-1|b:1\nupdatert|end|1\n")
	waitTables(t, append(rmrapp.Fleet{late}, apps...), routeTable(others[1]))
}

// A serving node is frozen, and other nodes take over its applications. When it resumes, it sends nothing outdated.
func TestResumedNodeSendsNoOutdatedTables(t *testing.T) {
	t.Parallel()
	c := harness.StartThreeNodes(t)
	frozen, others := c.Nodes[0], c.Nodes[1:]
	harness.LoadRoutes(t, frozen, "newrt|start\nmse|1|-1|a:1\nnewrt|end|1\nmeid_map|start\nmme_ar|e:1|gnb_1\nmeid_map|end|1\n")
	apps := harness.StartApps(t, 12, func(i int) rmrapp.Config { return harness.WithRouteManager(c.Nodes[i%3], rmrapp.Config{}) })
	waitTables(t, apps, routeTable(frozen))
	frozen.Signal(syscall.SIGSTOP)
	began := time.Now()
	harness.LoadRoutes(t, others[0], "updatert|start\nmse|2|-1|b:1\nupdatert|end|1\nmeid_map|start\nmme_del|gnb_1\nmeid_map|end|1\n")
	waitTables(t, apps, routeTable(others[0]))
	t.Logf("all had a change that was made while the node was frozen after %v", time.Since(began).Round(time.Millisecond))
	frozen.Signal(syscall.SIGCONT)
	frozen.WaitReady()
	harness.LoadRoutes(t, frozen, "updatert|start\nmse|3|-1|c:1\nupdatert|end|1\n")
	waitTables(t, apps, routeTable(frozen))
}

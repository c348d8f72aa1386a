package rmr

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/rmrapp"
)

// longRoutes returns a table whose entries have long, Kubernetes-style host names.
func longRoutes(entries int, suffix string) string {
	var b strings.Builder
	b.WriteString("newrt|start\n")
	for i := range entries {
		fmt.Fprintf(&b, "mse|%d|-1|service-ricxapp-number-%d-rmr.ricxapp.svc.cluster.local:4560,service-ricplt-number-%d-rmr.ricplt.svc.cluster.local:4560%s\n",
			1000+i, i, i, suffix)
	}
	b.WriteString("newrt|end\n")
	return b.String()
}

// legacyMessageLimit is the largest message, including its header, that RMR libraries before version 3.8 accept.
const legacyMessageLimit = 4096 + 330

// With --rtg-chunk, large tables and updates are split at record boundaries into messages that old applications accept.
func TestLargeTableIsSentInChunks(t *testing.T) {
	t.Parallel()
	c := harness.StartThreeNodes(t, "--rtg-chunk", "4096")
	harness.LoadRoutes(t, c.Nodes[0], longRoutes(5000, ""))
	apps := harness.StartApps(t, 3, func(i int) rmrapp.Config {
		return harness.WithRouteManager(c.Nodes[i], rmrapp.Config{Limit: legacyMessageLimit})
	})
	waitTables(t, apps, routeTable(c.Nodes[1]))
	update := strings.Replace(longRoutes(200, ";service-more:1"), "newrt|", "updatert|", 2)
	harness.LoadRoutes(t, c.Nodes[2], update)
	waitTables(t, apps, routeTable(c.Nodes[1]))
	c.WaitLeader().Kill()
	harness.LoadRoutes(t, c.Running()[0], "updatert|start\nmse|7|7|a:1\nupdatert|end|1\n")
	waitTables(t, apps, routeTable(c.Running()[0]))
}

// If a node dies while it sends a chunked table, the application is left with a partial table. The next node sends a
// new table. No single message may make the application both refuse the old table and acknowledge the new one, because
// a real application never responds again after that.
func TestApplicationRecoversWhenNodeDiesMidTable(t *testing.T) {
	t.Parallel()
	c := harness.StartThreeNodes(t, "--rtg-chunk", "4096", "--timing", "wan") // the large load must cost no lease
	dies, lives := c.Nodes[0], c.Nodes[1]
	harness.LoadRoutes(t, lives, "newrt|start\nmse|1|-1|a:1\nnewrt|end|1\n")
	apps := harness.StartApps(t, 1, func(int) rmrapp.Config { return harness.WithRouteManager(dies, rmrapp.Config{Forgiving: true}) })
	torn := apps[0]
	waitTables(t, apps, routeTable(lives))
	torn.StopReading(true)
	// Refuse new connections, so that no other table arrives until the application has read all that the dead node
	// sent.
	if err := torn.RefuseControl(true); err != nil {
		t.Fatal(err)
	}
	// This table is larger than the socket buffers.
	harness.LoadRoutes(t, lives, longRoutes(6000, strings.Repeat(";service-ricxapp-number-0-rmr.ricxapp.svc.cluster.local:4560", 35)))
	harness.WaitMetric(t, dies, func(sent float64) bool { return sent > 16<<10 }, "floe_connections_sent_bytes_total", `listener="rtg"`)
	dies.Kill()
	torn.StopReading(false)
	small := "newrt|start\nmse|1|-1|b:1\nnewrt|end|1\n" // fits in one message from the next node
	harness.LoadRoutes(t, lives, small)
	drained := func(a *rmrapp.App) bool { return a.Open() && a.Connections() == 0 }
	if err := errors.Join(torn.Wait(harness.Context(t), "left with an open table", drained), torn.RefuseControl(false)); err != nil {
		t.Fatal(err)
	}
	waitTables(t, apps, small)
	left := 0
	for _, e := range torn.History() {
		if strings.HasPrefix(e.Answer, "ERR ") && strings.Contains(e.Answer, "table not complete") {
			left++
		}
	}
	if left == 0 {
		t.Errorf("the application never reported an incomplete table: %s", harness.RecentTables(torn))
	}
	harness.LoadRoutes(t, lives, "updatert|start\nmse|1|-1|c:1\nupdatert|end|1\n")
	waitTables(t, apps, routeTable(lives))
	waitAcked(t, torn)
	waitAllAcked(t, lives)
}

// waitAcked waits until the newest table was acknowledged.
func waitAcked(t testing.TB, a *rmrapp.App) {
	t.Helper()
	if err := a.Wait(harness.Context(t), "acknowledging", func(a *rmrapp.App) bool {
		last, _ := a.Last()
		e, ok := rmrapp.LastAcked(a.History())
		return ok && e.ID == last.ID
	}); err != nil {
		t.Error(err)
	}
}

// waitAllAcked waits until n reports that all applications have acknowledged the current table.
func waitAllAcked(t testing.TB, n *floetest.Node) {
	t.Helper()
	c := n.Client(floetest.Patience)
	floetest.Eventually(t, floetest.Patience, func() error {
		version := harness.MustMetric(t, n, "floe_table_version")
		apps, err := c.Apps(context.Background())
		for _, a := range apps {
			if a.VersionAcked != uint64(version) {
				return fmt.Errorf("%+v; the table is at %v", a, version)
			}
		}
		return err
	})
}

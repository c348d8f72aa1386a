// Package rmr tests the built binary as an RMR route manager and message relay, with the simulated applications of
// scripts/rmrapp. Start reading at tables_test.go.
package rmr

import (
	"context"
	"fmt"
	"testing"
	"time"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/rmrapp"
	"floe/transport/http/api"
	"floe/transport/http/client"
	"floe/transport/rmr/proto"
)

func TestMain(m *testing.M) { harness.Main(m) }

// waitTables waits until every application's table matches text.
func waitTables(t testing.TB, f rmrapp.Fleet, text string) {
	t.Helper()
	if err := f.Wait(harness.Context(t), "at the latest table", hasTable(text)); err != nil {
		t.Fatal(err)
	}
}

// hasTable returns a predicate that reports whether an application's table equals the table that a new application
// would build from text.
func hasTable(text string) func(*rmrapp.App) bool {
	want := map[*rmrapp.App]string{}
	return func(a *rmrapp.App) bool {
		if a.Open() {
			return false // Text blocks the application, which would delay every message of a split table
		}
		if _, ok := want[a]; !ok {
			fresh, err := a.TextOf(text)
			if err != nil {
				fresh = err.Error()
			}
			want[a] = fresh
		}
		got, err := a.Text()
		return err == nil && a.Ready() && got == want[a]
	}
}

// routeTable returns the output of "floe routes show".
func routeTable(n *floetest.Node) string { return n.Must("routes", "show") }

// waitMembers waits until an application routes mtype to one group with exactly these members, in any order. It returns
// how long that took.
func waitMembers(t testing.TB, a *rmrapp.App, mtype int32, members ...string) time.Duration {
	t.Helper()
	return harness.Duration(func() {
		t.Helper()
		if err := a.Wait(harness.Context(t), fmt.Sprintf("sending %d to %q", mtype, members), func(a *rmrapp.App) bool {
			groups := a.Lookup(mtype, proto.NoSubID, "")
			return len(groups) == 1 && harness.SameElements(groups[0], members)
		}); err != nil {
			t.Fatalf("%v\nits table has %q", err, a.Lookup(mtype, proto.NoSubID, ""))
		}
	})
}

// withdrawalLimit is the time within which a dead endpoint should be removed from all tables.
const withdrawalLimit = 2 * time.Second

// checkWithdrawalTime checks took against ten times withdrawalLimit, which allows for a busy machine.
func checkWithdrawalTime(t testing.TB, what string, took time.Duration) {
	t.Helper()
	floetest.CheckTime(t, "until "+what+", it", took, 10*withdrawalLimit)
}

// send sends m from an application, using the application's own route table.
func send(t testing.TB, a *rmrapp.App, m proto.Message) {
	t.Helper()
	if got := a.Send(harness.Context(t), m); got.State != rmrapp.OK {
		t.Fatalf("app %s: message %d/%d of %q: %+v; its table has %q", a.ID(), m.Type, m.SubID, m.MEID, got, a.Lookup(m.Type, m.SubID, string(m.MEID)))
	}
}

// waitReceived waits until the applications have received want messages in total.
func waitReceived(t testing.TB, f rmrapp.Fleet, want uint64) {
	t.Helper()
	floetest.Eventually(t, floetest.Patience, func() error {
		got := uint64(0)
		for _, a := range f {
			got += a.Stats().Received
		}
		if got != want {
			return fmt.Errorf("%d messages arrived, want %d", got, want)
		}
		return nil
	})
}

// clusterClient returns an HTTP client that fails over between the given nodes.
func clusterClient(t testing.TB, nodes ...*floetest.Node) *client.Client {
	var addresses []string
	for _, n := range nodes {
		addresses = append(addresses, n.HTTP())
	}
	c := client.New(client.Config{Addresses: addresses, Timeout: floetest.Patience})
	t.Cleanup(c.Close)
	return c
}

// waitApps waits until ok accepts n's list of applications.
func waitApps(t testing.TB, n *floetest.Node, ok func([]api.App) error) {
	t.Helper()
	c := n.Client(5 * time.Second)
	floetest.Eventually(t, floetest.Patience, func() error {
		apps, err := c.Apps(context.Background())
		if err != nil {
			return err
		}
		return ok(apps)
	})
}

// servedBy returns the id of the node that serves each application, by application name.
func servedBy(n *floetest.Node) (map[string]string, error) {
	apps, err := harness.LocalList[api.App](n, "/v1/apps")
	out := map[string]string{}
	for _, a := range apps {
		out[a.Name] = a.Node
	}
	return out, err
}

package rmr

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/rmrapp"
	"floe/transport/http/api"
	"floe/transport/rmr/proto"
)

// drawRoutes returns a table for the types 1000 to 1002, and owners for the MEIDs g0 and g1. own lists the sender's name
// and address. The type marker goes to all receivers.
func drawRoutes(r *rand.Rand, own, receivers []string, marker int32) string {
	pick := func(from ...string) string { return from[r.IntN(len(from))] }
	var b strings.Builder
	fmt.Fprintf(&b, "newrt|start\nmse|%d|-1|%s\n", marker, strings.Join(receivers, ";"))
	for range 8 {
		senders := pick("", ","+own[0], ","+own[1], ","+receivers[0], ","+receivers[1]+","+pick(own...))
		order := r.Perm(len(receivers))
		first, second := receivers[order[0]], pick(receivers[order[1]], pick(own...))
		groups := pick("%meid", second, first+","+second, first+";"+second)
		fmt.Fprintf(&b, "mse|%d%s|%s|%s\n", 1000+r.IntN(3), senders, pick("-1", "7"), groups)
	}
	fmt.Fprintf(&b, "newrt|end\nmeid_map|start\nmme_ar|%s|g0\nmme_ar|%s|g1\nmeid_map|end|2\n", pick(receivers...), pick(receivers[0], own[1]))
	return b.String()
}

// tracedGroups returns the groups that get a copy according to a trace.
func tracedGroups(found api.RouteFound) [][]string {
	if found.Reason == "" && found.Owner != "" {
		return [][]string{{found.Owner}}
	}
	return found.Groups
}

// arrivals counts messages by payload and receiver.
type arrivals struct {
	mu     sync.Mutex
	counts map[string]int
}

func (a *arrivals) add(app *rmrapp.App, m *rmrapp.Received) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.counts[string(m.Payload)+" at "+app.DataAddress()]++
}

func (a *arrivals) diff(want map[string]int) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return cmp.Diff(want, a.counts)
}

func TestTraceAgreesWithDeliveriesForRandomTables(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	c := clusterClient(t, n)
	got, want := &arrivals{counts: map[string]int{}}, map[string]int{}
	var receivers []string
	for _, a := range harness.StartApps(t, 3, func(int) rmrapp.Config { return rmrapp.Config{Handle: got.add} }) {
		receivers = append(receivers, a.DataAddress())
	}
	passive := harness.StartApps(t, 1, func(int) rmrapp.Config { return rmrapp.Config{Handle: got.add, Name: "passive"} })[0]
	n.Must("routes", "listeners", "add", passive.ControlAddress())
	senders := []*rmrapp.App{
		harness.StartApp(t, n, rmrapp.Config{Handle: got.add, Name: "localhost"}),
		harness.StartApp(t, n, rmrapp.Config{Handle: got.add}),
		passive,
	}
	const tables, repeats = 24, 2 // two messages reach each member of a group
	for seed := range tables {
		if seed == tables/2 {
			n.Must("routes", "relay", "on")
		}
		r := rand.New(rand.NewPCG(uint64(seed), 0))
		sender, marker := senders[seed%len(senders)], int32(2000+seed)
		own := []string{sender.ID(), sender.DataAddress()}
		table := drawRoutes(r, own, receivers, marker)
		loaded, err := c.LoadRoutes(t.Context(), table, nil)
		if err != nil {
			t.Fatal(err)
		}
		waitApps(t, n, func(apps []api.App) error {
			for _, a := range apps {
				isSender := a.Name == sender.ID() || a.Name == sender.ControlAddress()
				if isSender && a.VersionAcked >= loaded.Version {
					return nil
				}
			}
			return fmt.Errorf("%s lacks version %d: %+v", sender.ID(), loaded.Version, apps)
		})
		for range 20 {
			q := api.RouteQuery{MType: 1000 + r.Int32N(3), SubID: []int32{-1, 7}[r.IntN(2)], MEID: fmt.Sprint("g", r.IntN(3)), Sender: own[r.IntN(2)]}
			found, err := c.TraceMessage(t.Context(), q)
			if err != nil {
				t.Fatal(err)
			}
			payload := fmt.Sprintf("seed %d, %+v", seed, q)
			for i := range repeats {
				sender.Send(t.Context(), proto.Message{Type: q.MType, SubID: q.SubID, MEID: []byte(q.MEID), Payload: []byte(payload)})
				for _, group := range tracedGroups(found) {
					want[payload+" at "+group[i%len(group)]]++
				}
			}
		}
		// The marker follows the other messages on each connection, so no surplus copy is still in flight.
		send(t, sender, harness.Message(marker, "marker"))
		for _, receiver := range receivers {
			want["marker at "+receiver]++
		}
		floetest.Eventually(t, floetest.Patience, func() error {
			if d := got.diff(want); d != "" {
				return fmt.Errorf("%s(-traced +delivered)\n%s", table, d)
			}
			return nil
		})
	}
}

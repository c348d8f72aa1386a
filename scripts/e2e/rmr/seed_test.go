package rmr

import (
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/rmrapp"
	"floe/transport/http/api"
	"floe/transport/rmr/proto"
)

// docExample is the route table example from the RMR documentation, verbatim.
const docExample = `newrt|start
        mse|0|-1| %meid
        mse|1|-1|172.19.0.2:4560
        mse|2|-1|172.19.0.2:4560
        mse|3|-1|172.19.0.2:4560
        mse|4|-1|172.19.0.2:4560
        mse|5|-1|172.19.0.2:4560
newrt|end

meid_map | start
        mme_ar| 172.19.0.2:4560 | meid000 meid001 meid002 meid003 meid004 meid005
        mme_ar| 172.19.0.42:4560 | meid100 meid101 meid102 meid103
        mme_del | meid1000
meid_map | end | 1
`

// correctedExample is docExample with the right record count.
var correctedExample = strings.Replace(docExample, "end | 1", "end | 3", 1)

// The example's MEID map declares one record but has three, so the RMR library takes only its route table.
func TestRMRDocExampleWithWrongCountLoadsOnlyItsTable(t *testing.T) {
	t.Parallel()
	file := harness.TempFile(t, docExample)
	n := floetest.StartNode(t, "n1", "--seed-routes", file)
	const finding = "counted 3, end record says 1"
	n.WaitStatus("reporting the error in the seed", func(s api.Status) bool {
		output := strings.Join(s.Problems, "\n")
		return strings.Contains(output, file) && strings.Contains(output, "line 14") && strings.Contains(output, finding)
	})
	checkTableWithoutMap := func() {
		t.Helper()
		if got := routeTable(n); strings.Count(got, "mse|") != 6 || strings.Contains(got, "meid000") {
			t.Errorf("want the example's six routes and no MEID:\n%s", got)
		}
	}
	checkTableWithoutMap()
	harness.LoadRoutes(t, n, "newrt|start\nmse|7|-1|a:1\nnewrt|end|1\n")
	before := routeTable(n)
	for _, command := range []string{"check", "load"} {
		o := n.Floe("routes", command, file)
		if output := o.Stdout + o.Stderr; o.Exit != 1 || !strings.Contains(output, "line 14") || !strings.Contains(output, finding) ||
			!strings.Contains(output, "correct or delete the count") {
			t.Errorf("%v, want exit 1, the finding on line 14 and a hint", o)
		}
	}
	if now := routeTable(n); now != before {
		t.Errorf("routes after the refusal:\n%swant:\n%s", now, before)
	}
	if o := n.Floe("routes", "load", "--leave-out", file); o.Exit != 0 || !strings.Contains(o.Stderr, finding) {
		t.Errorf("%v, want success and the finding", o)
	}
	checkTableWithoutMap()
	n.Must("routes", "load", harness.TempFile(t, correctedExample))

	n.Stop()
	for path, want := range map[string]int{file: 1, harness.TempFile(t, correctedExample): 0} {
		if o := n.Floe("routes", "check", path); o.Exit != want || !strings.Contains(o.Stderr, "not checked") {
			t.Errorf("without a node: %v, want exit %d", o, want)
		}
	}
}

// example is a cluster that is seeded with correctedExample, plus applications at its endpoints. The endpoints are
// rewritten to loopback addresses.
type example struct {
	c             *floetest.Cluster
	low, high     *rmrapp.App // owners of meid0xx and meid1xx
	senders       rmrapp.Fleet
	all           rmrapp.Fleet
	subIDRoute    string // an update that routes type 1, subscription id 7 to high
	lowAt, highAt string
}

func startExample(t *testing.T) *example {
	lowIP, highIP := floetest.NewIP(t), floetest.NewIP(t)
	here := strings.NewReplacer("172.19.0.2:", lowIP+":", "172.19.0.42:", highIP+":")
	c := harness.StartThreeNodes(t, "--seed-routes", harness.TempFile(t, here.Replace(correctedExample)))
	x := &example{c: c, lowAt: lowIP + ":4560", highAt: highIP + ":4560"}
	x.subIDRoute = "updatert|start\nmse|1|7|" + x.highAt + "\nupdatert|end|1\n"
	x.low = harness.StartApp(t, c.Nodes[0], rmrapp.Config{Listen: x.lowAt, Control: lowIP + ":4561"})
	x.high = harness.StartApp(t, c.Nodes[1], rmrapp.Config{Listen: x.highAt, Control: highIP + ":4561"})
	x.senders = harness.StartApps(t, 3, func(i int) rmrapp.Config { return harness.WithRouteManager(c.Nodes[i], rmrapp.Config{}) })
	x.all = append(rmrapp.Fleet{x.low, x.high}, x.senders...)
	return x
}

// check sends messages of every kind, both directly and relayed through each node.
func (x *example) check(t *testing.T, withSubID bool) {
	t.Helper()
	waitTables(t, x.all, routeTable(x.c.Running()[0]))
	type way struct {
		name string
		send func(m proto.Message)
	}
	var ways []way
	for _, a := range x.senders {
		ways = append(ways, way{"table of " + a.ID(), func(m proto.Message) { t.Helper(); send(t, a, m) }})
	}
	for _, n := range x.c.Running() {
		ways = append(ways, way{"node " + n.ID, func(m proto.Message) { t.Helper(); harness.SendTo(t, x.senders[0], harness.RMRAddr(n), m) }})
	}
	for _, w := range ways {
		to := func(a *rmrapp.App, mtype, subID int32, meid string) {
			t.Helper()
			m := proto.Message{Type: mtype, SubID: subID, MEID: []byte(meid), Payload: []byte(w.name)}
			w.send(m)
			if r := harness.Receive(t, a, w.name); r.Type != mtype || r.SubID != subID || string(r.MEID) != meid {
				t.Errorf("%s: got %d/%d of %q, want %d/%d of %q", w.name, r.Type, r.SubID, r.MEID, mtype, subID, meid)
			}
		}
		for mtype := range int32(5) {
			to(x.low, 1+mtype, proto.NoSubID, "")
		}
		to(x.low, 1, 77, "") // no entry has this id, so the entry for the type applies
		to(x.low, 0, proto.NoSubID, "meid005")
		to(x.high, 0, proto.NoSubID, "meid100")
		if withSubID {
			to(x.high, 1, 7, "")
		}
	}
	for _, a := range x.senders {
		m := proto.Message{Type: 0, SubID: proto.NoSubID, MEID: []byte("meid1000")}
		if got := a.Send(harness.Context(t), m); got.State != rmrapp.NoEndpoint {
			t.Errorf("an MEID without an owner: %+v", got)
		}
	}
}

// The corrected example seeds three nodes, and applications get it from any of them. Messages are routed by type,
// subscription id and MEID, even after the leader, which served some of the applications, is killed.
func TestRMRDocExampleRoutesMessagesOnThreeNodes(t *testing.T) {
	t.Parallel()
	x := startExample(t)
	x.check(t, false)
	leader := x.c.WaitLeader()
	leader.Kill()
	x.check(t, false) // routing continues without interruption
	harness.LoadRoutes(t, x.c.Running()[0], x.subIDRoute)
	x.check(t, true)
	harness.Restart(t, x.c)
	x.check(t, true)
	x.c.WaitSame()
	if want := routeTable(x.c.Running()[0]); !strings.Contains(want, "mse|1|7|"+x.highAt) {
		t.Errorf("the change is not in\n%s", want)
	}
}

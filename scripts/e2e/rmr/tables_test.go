package rmr

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"floe/routing"
	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
	"floe/scripts/rmrapp"
	"floe/transport/http/api"
	"floe/transport/rmr/proto"
)

// If an application rejects a table, its error is listed. The table is resent until the application accepts it.
func TestRefusedTableIsShownAndSentAgain(t *testing.T) {
	t.Parallel()
	c := harness.StartThreeNodes(t)
	harness.LoadRoutes(t, c.Nodes[0], "newrt|start\nmse|1|-1|a:1\nnewrt|end|1\n")
	a := harness.StartApp(t, c.Nodes[1], rmrapp.Config{Forgiving: true})
	waitTables(t, rmrapp.Fleet{a}, routeTable(c.Nodes[0]))
	a.SetAnswer(rmrapp.Refusing)
	harness.LoadRoutes(t, c.Nodes[0], "updatert|start\nmse|2|-1|b:1\nupdatert|end|1\n")
	waitApps(t, c.Nodes[2], func(apps []api.App) error {
		if len(apps) != 1 || !strings.Contains(apps[0].Error, "refused") || apps[0].VersionAcked >= apps[0].VersionSent {
			return fmt.Errorf("%+v", apps)
		}
		return nil
	})
	a.SetAnswer(rmrapp.Honest)
	waitTables(t, rmrapp.Fleet{a}, routeTable(c.Nodes[0]))
	waitApps(t, c.Nodes[2], func(apps []api.App) error {
		if len(apps) != 1 || apps[0].Error != "" || apps[0].VersionAcked != apps[0].VersionSent {
			return fmt.Errorf("%+v", apps)
		}
		return nil
	})
}

func TestRouteChangeIsACompleteTableWithRTGComplete(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1", "--rtg-complete")
	harness.LoadRoutes(t, n, "newrt|start\nmse|1|-1|c:1,a:1,b:1\nnewrt|end|1\n")
	a := harness.StartApp(t, n, rmrapp.Config{})
	waitAppList(t, n, "current")
	harness.LoadRoutes(t, n, "updatert|start\nmse|2|-1|b:1\nupdatert|end|1\n")
	waitTables(t, rmrapp.Fleet{a}, routeTable(n))
	if last, _ := a.Last(); last.Kind != routing.FullTable {
		t.Errorf("the change arrived as %v, want a complete table", last.Kind)
	}
}

// A manual route change redirects the messages of a running sender. "routes diff" previews the change, and the
// application list shows the acknowledged version afterwards. Adding a receiver keeps the existing receivers and
// changes no other entry.
func TestTrafficFollowsManualRouteChange(t *testing.T) {
	t.Parallel()
	c := harness.StartThreeNodes(t)
	n := c.Nodes[0]
	first, second := harness.StartApp(t, n, rmrapp.Config{}), harness.StartApp(t, n, rmrapp.Config{})
	harness.LoadRoutes(t, n, "newrt|start\nmse|12050|-1|"+first.ID()+"\nmse|12051|-1|other:1\nnewrt|end|2\n")
	sender := harness.StartApp(t, c.Nodes[1], rmrapp.Config{Forgiving: true})
	waitTables(t, rmrapp.Fleet{sender}, routeTable(n))
	send(t, sender, harness.Message(12050, "to the first"))
	harness.Receive(t, first, "to the first")

	both := harness.TempFile(t, "updatert|start\nmse|12050|-1|"+first.ID()+";"+second.ID()+"\nupdatert|end|1\n")
	if diff := n.Must("routes", "diff", both); !strings.Contains(diff, second.ID()) || strings.Contains(diff, "12051") {
		t.Errorf("the difference is\n%s", diff)
	}
	n.Must("routes", "load", both)
	waitTables(t, rmrapp.Fleet{sender}, routeTable(n))
	send(t, sender, harness.Message(12050, "to both"))
	harness.Receive(t, first, "to both")
	harness.Receive(t, second, "to both")
	if got := routeTable(n); strings.Count(got, "mse|12050") != 1 || !strings.Contains(got, "mse|12051|-1|other:1\n") {
		t.Errorf("routes are\n%s", got)
	}

	harness.LoadRoutes(t, n, "updatert|start\nmse|12050|-1|"+second.ID()+"\nupdatert|end|1\n")
	waitTables(t, rmrapp.Fleet{sender}, routeTable(n))
	send(t, sender, harness.Message(12050, "to the second"))
	harness.Receive(t, second, "to the second")
	version := uint64(harness.MustMetric(t, n, "floe_table_version"))
	waitApps(t, c.Nodes[2], func(apps []api.App) error {
		i := slices.IndexFunc(apps, func(a api.App) bool { return a.Name == sender.ID() })
		if i < 0 || apps[i].VersionAcked != version || apps[i].Node != "n2" {
			return fmt.Errorf("%+v; the table is at %d", apps, version)
		}
		return nil
	})
}

// The application list shows which applications requested a table, from which node, and which version they hold. An
// application that uses the wrong floe port is not listed.
func TestAppListShowsOnlyApplicationsThatRequestedTables(t *testing.T) {
	t.Parallel()
	c := harness.StartThreeNodes(t)
	harness.LoadRoutes(t, c.Nodes[0], "newrt|start\nmse|1|-1|a:1\nnewrt|end|1\n")
	right := harness.StartApp(t, c.Nodes[1], rmrapp.Config{Forgiving: true})
	// This application sends its table requests to the message port.
	lost := harness.StartApps(t, 1, func(int) rmrapp.Config { return rmrapp.Config{RouteManager: harness.RMRAddr(c.Nodes[1])} })[0]
	waitTables(t, rmrapp.Fleet{right}, routeTable(c.Nodes[0]))
	for _, i := range []int{0, 2} { // the nodes that are queried below
		waitApps(t, c.Nodes[i], func(apps []api.App) error {
			if len(apps) != 1 {
				return fmt.Errorf("%s lists %+v", c.Nodes[i].ID, apps)
			}
			return nil
		})
		waitAllAcked(t, c.Nodes[i])
	}
	if err := lost.Wait(harness.Context(t), "asking", func(a *rmrapp.App) bool { return a.Stats().Asked > 0 }); err != nil {
		t.Fatal(err)
	}
	apps := harness.List[api.App](c.Nodes[2], t, "routes", "apps")
	if len(apps) != 1 || apps[0].Name != right.ID() || !strings.HasSuffix(apps[0].Address, portOf(right.ControlAddress())) || apps[0].Node != "n2" || apps[0].Error != "" {
		t.Errorf("apps = %+v, want only the correctly configured one, served by n2 without an error", apps)
	}
	if lost.Ready() {
		t.Error("an application that used the wrong port got a table")
	}
	for sender, want := range map[string]string{lost.ID(): "has requested a table", right.ID(): strconv.FormatUint(apps[0].VersionAcked, 10)} {
		o := c.Nodes[0].Floe("trace", "message", "--mtype", "1", "--sender", sender)
		if o.Exit != 0 || !strings.Contains(o.Stdout, sender) || !strings.Contains(o.Stdout, want) {
			t.Errorf("want %q: %v", want, o)
		}
	}
}

// portOf returns the port of an address, including the colon.
func portOf(address string) string { return address[strings.LastIndexByte(address, ':'):] }

func TestTablesAndMessagesWorkOverIPv6(t *testing.T) {
	t.Parallel()
	address := func() string { return net.JoinHostPort("::1", strconv.Itoa(peers.FreePort(t, "::1"))) }
	rtg, rmr := address(), address()
	n := floetest.StartNode(t, "n1", "--rtg", rtg, "--rmr", rmr)
	apps := harness.StartApps(t, 2, func(int) rmrapp.Config {
		return rmrapp.Config{Listen: "[::1]:0", Control: "[::1]:0", RouteManager: rtg, Every: 200 * time.Millisecond}
	})
	sink, from := apps[0], apps[1]
	if !strings.HasPrefix(sink.ID(), "[::1]:") {
		t.Fatalf("application id = %s, want an IPv6 address", sink.ID())
	}
	harness.LoadRoutes(t, n, "newrt|start\nmse|1000|-1|"+sink.ID()+"\nnewrt|end|1\n")
	waitTables(t, apps, routeTable(n))
	send(t, from, harness.Message(relayedType, "by table"))
	harness.Receive(t, sink, "by table")
	harness.SendTo(t, from, rmr, harness.Message(relayedType, "by floe"))
	harness.Receive(t, sink, "by floe")
	n.Must("routes", "relay", "on")
	waitMembers(t, from, relayedType, rmr)
	from.DropConnections() // floe must reconnect through its control port
	harness.LoadRoutes(t, n, "updatert|start\nmse|1001|-1|"+sink.ID()+"\nupdatert|end|1\n")
	waitMembers(t, from, directType, rmr)
	send(t, from, harness.Message(directType, "after it was found again"))
	harness.Receive(t, sink, "after it was found again")
}

// One owner has many MEIDs, of which some are reassigned or deleted. After all nodes are killed, a new application gets
// the complete map in its first table. Messages reach the owners, and those for unknown MEIDs are dropped.
func TestMEIDMapSurvivesRestartAndRoutesToOwners(t *testing.T) {
	t.Parallel()
	c := harness.StartThreeNodes(t)
	n := c.Nodes[0]
	low, high := harness.StartApp(t, n, rmrapp.Config{}), harness.StartApp(t, c.Nodes[1], rmrapp.Config{})
	var b strings.Builder
	for i := range 500 {
		b.WriteString("gnb_" + strconv.Itoa(i) + []string{" ", "  ", "\t"}[i%3])
	}
	longest := strings.Repeat("m", 31)
	harness.LoadRoutes(t, n, fmt.Sprintf("newrt|start\nmse|1000|-1|%%meid\nnewrt|end|1\nmeid_map|start\nmme_ar|%s|%s\nmeid_map|end|1\n", low.ID(), b.String()))
	n.Must("meid", "set", high.ID(), longest, "gnb_7")
	n.Must("meid", "del", "gnb_8", "never_there")
	for _, long := range []string{longest + "m", longest + "mmmmmmmmm"} {
		if o := n.Floe("meid", "set", high.ID(), long); o.Exit != 1 || !strings.Contains(o.Stderr, "31") {
			t.Errorf("an MEID of %d bytes: %v", len(long), o)
		}
	}
	if got := len(harness.List[api.MEID](n, t, "meid", "list")); got != 500 {
		t.Errorf("%d MEIDs are listed, want 500", got)
	}
	c.WaitSame()
	c.Kill()
	harness.Restart(t, c)
	late := harness.StartApps(t, 1, func(int) rmrapp.Config {
		cfg := harness.WithRouteManager(c.Nodes[2], rmrapp.Config{})
		cfg.Every = floetest.Patience // request the table only once
		return cfg
	})[0]
	waitTables(t, rmrapp.Fleet{low, high, late}, routeTable(c.Nodes[2]))
	if first := late.History()[0]; len(late.History()) > 1 || !first.Applied {
		t.Errorf("the application needed more than one table: %s", harness.RecentTables(late))
	}
	owners := late.MEIDs()
	for i := range 500 {
		want := low.ID()
		switch i {
		case 7:
			want = high.ID()
		case 8:
			want = ""
		}
		if got := owners["gnb_"+strconv.Itoa(i)]; got != want {
			t.Fatalf("gnb_%d: owner %q, want %q", i, got, want)
		}
	}
	to := func(meid string) proto.Message {
		return proto.Message{Type: 1000, SubID: proto.NoSubID, MEID: []byte(meid), Payload: []byte(meid)}
	}
	for meid, owner := range map[string]*rmrapp.App{longest: high, "gnb_7": high, "gnb_0": low, "gnb_499": low} {
		send(t, late, to(meid))
		harness.Receive(t, owner, meid)
		harness.SendTo(t, late, harness.RMRAddr(c.Nodes[0]), to(meid))
		harness.Receive(t, owner, meid)
	}
	for _, meid := range []string{"gnb_8", "unknown", ""} {
		if got := late.Send(harness.Context(t), to(meid)); got.State != rmrapp.NoEndpoint {
			t.Errorf("Send to MEID %q = %+v, want NoEndpoint", meid, got)
		}
		harness.SendTo(t, late, harness.RMRAddr(c.Nodes[0]), to(meid))
	}
	harness.WaitMetricEqual(t, c.Nodes[0], 3, "floe_messages_dropped_total", `reason="unknown_meid"`)
}

// Table data that is sent to any port of a node changes nothing, and is counted or logged.
func TestTableDataSentToNodeIsIgnored(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	harness.LoadRoutes(t, n, "newrt|start\nmse|1|-1|a:1\nnewrt|end|1\n")
	before := routeTable(n)
	app := harness.StartApp(t, n, rmrapp.Config{})
	waitTables(t, rmrapp.Fleet{app}, before)
	stranger := harness.StartApps(t, 1, func(int) rmrapp.Config { return rmrapp.Config{} })[0]
	m := proto.Message{Type: proto.TypeTable, SubID: proto.NoSubID, Payload: []byte("newrt|start|9.9.x\nmse|1|-1|evil:1\nnewrt|end|1\n")}
	for _, to := range []string{harness.RTGAddr(n), harness.RMRAddr(n), harness.RMRTopicsAddr(n)} {
		harness.SendTo(t, stranger, to, m)
	}
	n.WaitLog("table data: a route manager does not accept it")
	harness.WaitMetricEqual(t, n, 2, "floe_messages_dropped_total", `reason="no_entry"`)
	if now := routeTable(n); now != before {
		t.Errorf("routes are\n%s", now)
	}
	harness.LoadRoutes(t, n, "updatert|start\nmse|2|-1|b:1\nupdatert|end|1\n")
	waitTables(t, rmrapp.Fleet{app}, routeTable(n))
}

package manager

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/needs"
	"floe/scripts/rmrapp"
	"floe/transport/rmr/proto"
)

// ownAddress gives an app an IP address that no outgoing connection uses. Such a connection could take the app's port
// during a restart.
func ownAddress(cfg *rmrapp.Config) { cfg.Listen, cfg.Control = "127.0.0.2:0", "127.0.0.2:0" }

// A restarted app requests from another node, while its old node still pushes to it. The new node must not assume that
// the app holds only what the new node sent.
func TestAppThatAskedElsewhere(t *testing.T) { memnet.Test(t, testAppThatAskedElsewhere) }

func testAppThatAskedElsewhere(t *testing.T) {
	c := newTestCluster(t, longLease) // the isolated node must not be marked out
	c.load("mse|100|-1|a:1")
	asked := c.Follower()
	old := c.Leader()
	before := start(t, c.managers[old.Name].address, ownAddress)
	routed(t, before, 100, "a:1")
	c.servedBy(old, before.ID())
	c.Network.Isolate(asked.Name, c.Names()...)
	before.Close()
	a := start(t, c.managers[asked.Name].address, func(cfg *rmrapp.Config) {
		cfg.Listen, cfg.Control = before.DataAddress(), before.ControlAddress()
	})
	wait(t, a, "told by two nodes", func(a *rmrapp.App) bool {
		from := map[string]bool{}
		for _, e := range a.History() {
			from[nodeOf(e.ID)] = true
		}
		return from[old.Name] && from[asked.Name]
	})
	a.SetAnswer(rmrapp.Silent) // the old node then sends one table but not the next
	c.load("updatert|start", "mse|100|-1|a:2")
	routed(t, a, 100, "a:2")
	c.load("updatert|start", "mse|100|-1|a:1") // back to what the isolated node sent
	a.SetAnswer(rmrapp.Honest)
	c.Network.HealAll()
	routed(t, a, 100, "a:1")
	c.Wait("it is served by the node it asked", func() error { // the old node's acknowledgement may be committed first
		if by := c.servedBy(asked, a.ID()); by != asked.Name {
			return fmt.Errorf("by %s", by)
		}
		return nil
	})
	noFaults(t, a)
}

// The old connection must stay open for the acknowledgement. The order of the two tables is then unknown, so the full
// table is resent.
func TestAskedWhileATableIsOnItsWay(t *testing.T) { memnet.Test(t, testAskedWhileATableIsOnItsWay) }

func testAskedWhileATableIsOnItsWay(t *testing.T) {
	g := newFakeNode(t)
	g.load(t, "mse|100|-1|a:1")
	m := serve(t, g)
	before := start(t, m.address, ownAddress)
	routed(t, before, 100, "a:1")
	m.lease.decline(true) // send nothing until the new process has stopped reading
	before.Close()
	eventually(t, "the old connections are gone", func() bool { return m.Stats().Connections == 0 && m.Stats().Pushes > 0 })
	pushes := m.Stats().Pushes // more than one if the app requested twice
	a := start(t, "", func(cfg *rmrapp.Config) {
		cfg.Listen, cfg.Control = before.DataAddress(), before.ControlAddress()
	})
	a.StopReading(true)
	m.Drain(testContext(t), true)
	eventually(t, "sent again", func() bool { return m.Stats().Pushes > pushes && m.Stats().Connections > 0 && m.sendQueuesEmpty() })
	nc := dial(t, m.address)
	send(t, nc, request(a.ID(), a.ControlAddress()))
	tables := proto.NewReader(nc, maxFrame)
	ackFullTable(t, nc, tables)
	a.StopReading(false)
	routed(t, a, 100, "a:1")
	if e, _ := a.Last(); e.Unsent != "" {
		t.Errorf("the connection was closed on its answer: %v", e)
	}
	ackFullTable(t, nc, tables)
	noFaults(t, a)
}

// A restarted app is dialed and sends its request at the same time.
func TestPartsOfTwoTablesNeverMeet(t *testing.T) { memnet.Test(t, testPartsOfTwoTablesNeverMeet) }

func testPartsOfTwoTablesNeverMeet(t *testing.T) {
	g := newFakeNode(t)
	var table []string
	routes, restarts := 300, 20
	if needs.Soaking("long") {
		routes, restarts = 3000, 50
	}
	for i := range routes {
		table = append(table, fmt.Sprintf("mse|%d|-1|a-host-with-a-long-name:4560", 1000+i))
	}
	g.load(t, table...)
	m := serve(t, g, func(c *Config) { c.Chunk = 4096 })
	a := start(t, m.address, ownAddress)
	for range restarts {
		routed(t, a, int32(999+routes), "a-host-with-a-long-name:4560")
		if err := a.Restart(); err != nil {
			t.Fatal(err)
		}
	}
	noFaults(t, a)
	a.DropConnections() // it does not request again, so the manager must dial it
	g.load(t, "updatert|start", "mse|1000|-1|a:2")
	routed(t, a, 1000, "a:2")
}

// ackFullTable reads a full table from a connection and acknowledges it.
func ackFullTable(t *testing.T, nc net.Conn, tables *proto.Reader) {
	t.Helper()
	_ = nc.SetReadDeadline(time.Now().Add(patience))
	frame, err := tables.Next()
	if err != nil {
		t.Fatal(err)
	}
	var m proto.Message
	if err := proto.Parse(frame, &m); err != nil {
		t.Fatal(err)
	}
	text := string(m.Payload)
	id, isFull := strings.CutPrefix(strings.SplitN(text, "\n", 2)[0], "newrt|start|")
	if !isFull {
		t.Fatalf("no whole table: %q", text)
	}
	send(t, nc, m.Reply(proto.TypeAck, proto.AppendAccepted(nil, id), nil, nil))
}

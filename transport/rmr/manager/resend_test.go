package manager

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/cluster/clustertest"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/needs"
	"floe/scripts/rmrapp"
	"floe/transport/rmr/proto"
)

// sendLateTable simulates a table that a killed node's kernel still delivers. No node sees the acknowledgement.
func sendLateTable(t *testing.T, a *rmrapp.App, from string) {
	t.Helper()
	nc, id := dial(t, a.ControlAddress()), "1.1."+from
	sendTable(t, nc, id, "newrt|start|"+id+"\nmse|100|-1|late:1\nnewrt|end|1\nmeid_map|start\nmme_del|m1\nmeid_map|end|1\n")
	waitTable(t, a, id)
	memoryQueue{}.abort(nc)
}

func sendTable(t *testing.T, nc net.Conn, id, text string) {
	t.Helper()
	msg := proto.Message{Type: proto.TypeTable, SubID: proto.NoSubID, Payload: []byte(text)}
	copy(msg.XID[:], id)
	send(t, nc, msg)
}

func waitTable(t *testing.T, a *rmrapp.App, id string) {
	t.Helper()
	wait(t, a, "has received table "+id, func(a *rmrapp.App) bool {
		return slices.ContainsFunc(a.History(), func(e rmrapp.Event) bool { return e.ID == id })
	})
}

// takenOver returns a cluster, an app that has failed over, and the killed node that served it before.
func takenOver(t *testing.T, late time.Duration) (*testCluster, *rmrapp.App, *clustertest.Node) {
	c := newTestCluster(t, shortLease)
	for _, m := range c.managers {
		m.cfg.Late = late
	}
	c.load("mse|100|-1|a:1", "mme_ar|o:1|m1 m2")
	old := c.Follower()
	a := start(t, c.managers[old.Name].address)
	routed(t, a, 100, "a:1")
	c.servedBy(old, a.ID())
	c.kill(old.Name)
	c.load("updatert|start", "mse|100|-1|a:2")
	routed(t, a, 100, "a:2")
	c.servedBy(c.running(), a.ID())
	return c, a, old
}

// waitRepaired waits until the app has the current routes and MEIDs again.
func waitRepaired(t *testing.T, a *rmrapp.App) {
	t.Helper()
	routed(t, a, 100, "a:2")
	wait(t, a, "has both MEIDs", func(a *rmrapp.App) bool { return len(a.MEIDs()) == 2 })
}

// The app's new node must resend the full table, although the routes have not changed.
func TestLateTableFromDeadNodeIsOverwritten(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, a, old := takenOver(t, 5*time.Second)
		sendLateTable(t, a, old.Name)
		waitRepaired(t, a)
	})
}

// The table arrives long after the takeover, so only the old node's return triggers the resend.
func TestReturnOfPreviousNodeTriggersResend(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c, a, old := takenOver(t, time.Hour)
		sendLateTable(t, a, old.Name)
		old.Start()
		c.serve(old)
		waitRepaired(t, a)
	})
}

func TestLeaseExpiryDiscardsUndeliveredTable(t *testing.T) {
	needs.Time(t)
	for name, size := range map[string]int{"in the send queue": 2 * memnet.Window, "during the write": memnet.BufferSize} {
		memnet.Run(t, name, func(t *testing.T) { testLeaseExpiryDiscardsUndeliveredTable(t, size) })
	}
}

func testLeaseExpiryDiscardsUndeliveredTable(t *testing.T, size int) {
	c := newTestCluster(t, shortLease)
	c.load(append(filler(size), "mse|100|-1|a:1")...)
	old := c.Follower()
	a := start(t, c.managers[old.Name].address)
	routed(t, a, 100, "a:1")
	c.servedBy(old, a.ID())
	had := len(a.History())
	a.StopReading(true)
	a.DropConnections() // forces a full table
	eventually(t, "a table is in the send queue", func() bool { return !c.managers[old.Name].sendQueuesEmpty() })
	c.Network.Isolate(old.Name, c.Names()...)
	c.Wait("taken over", func() error {
		if app, _ := c.Leader().View().App(a.ID()); app.Node == old.Name || app.Before != old.Name {
			return fmt.Errorf("%+v", app)
		}
		return nil
	})
	c.load("mse|100|-1|a:2")
	a.StopReading(false)
	routed(t, a, 100, "a:2")
	for _, e := range a.History()[had:] {
		if nodeOf(e.ID) == old.Name {
			t.Errorf("a discarded table arrived: %v", e)
		}
	}
	noFaults(t, a)
}

// ownAddress gives an app an IP address that no outgoing connection uses. On a shared address, an outgoing connection
// could take the app's port while the app restarts.
func ownAddress(cfg *rmrapp.Config) { cfg.Listen, cfg.Control = "127.0.0.2:0", "127.0.0.2:0" }

// A restarted app requests from another node, while its old node still pushes to it. The new node must not assume that
// the app holds only what the new node sent.
func TestOldNodeTriggersResendAfterAppRequestsElsewhere(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newTestCluster(t, longLease) // the isolated node must not be marked out
		c.load("mse|100|-1|a:1")
		isolated := c.Follower()
		old := c.Leader()
		before := start(t, c.managers[old.Name].address, ownAddress)
		routed(t, before, 100, "a:1")
		c.servedBy(old, before.ID())
		c.Network.Isolate(isolated.Name, c.Names()...)
		reuse := vanish(t, before) // a refusal between the two processes would end the old node's dials
		a := start(t, c.managers[isolated.Name].address, func(cfg *rmrapp.Config) {
			cfg.Listen, cfg.Control = before.DataAddress(), before.ControlAddress()
		})
		reuse()
		wait(t, a, "has tables from both nodes", func(a *rmrapp.App) bool {
			from := map[string]bool{}
			for _, e := range a.History() {
				from[nodeOf(e.ID)] = true
			}
			return from[old.Name] && from[isolated.Name]
		})
		a.SetAnswer(rmrapp.Silent) // the old node then sends one table but not the next
		c.load("updatert|start", "mse|100|-1|a:2")
		routed(t, a, 100, "a:2")
		c.load("updatert|start", "mse|100|-1|a:1") // back to what the isolated node sent
		a.SetAnswer(rmrapp.Honest)
		c.Network.HealAll()
		routed(t, a, 100, "a:1")
		c.Wait("the app is served by the node it requested from", func() error { // the old node's acknowledgement may be committed first
			if by := c.servedBy(isolated, a.ID()); by != isolated.Name {
				return fmt.Errorf("by %s", by)
			}
			return nil
		})
		noFaults(t, a)
	})
}

// The app sends a request on a new connection while a push is in flight. The old connection must stay open for the
// acknowledgement. The order of the two tables is then unknown, so the full table is resent.
func TestRequestDuringPushKeepsOldConnectionAndResends(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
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
			t.Errorf("the connection was closed before the acknowledgement: %v", e)
		}
		ackFullTable(t, nc, tables)
		noFaults(t, a)
	})
}

// A restarted app is dialed and sends its request at the same time.
func TestMessagesOfTwoTablesNeverInterleave(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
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
	})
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
		t.Fatalf("got %q, want a full table", text)
	}
	send(t, nc, m.Reply(proto.TypeAck, proto.AppendAccepted(nil, id), nil, nil))
}

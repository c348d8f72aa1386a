package manager

import (
	"fmt"
	"net"
	"slices"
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

// The new node must repair the damage although the routes do not change.
func TestTableOfADeadServerComesLate(t *testing.T) { memnet.Test(t, testTableOfADeadServerComesLate) }

func testTableOfADeadServerComesLate(t *testing.T) {
	_, a, old := takenOver(t, 5*time.Second)
	sendLateTable(t, a, old.Name)
	waitRepaired(t, a)
}

// The table arrives long after the takeover, so only the old node's return triggers the resend.
func TestServerIsBack(t *testing.T) { memnet.Test(t, testServerIsBack) }

func testServerIsBack(t *testing.T) {
	c, a, old := takenOver(t, time.Hour)
	sendLateTable(t, a, old.Name)
	old.Start()
	c.serve(old)
	waitRepaired(t, a)
}

func TestLeaseEndsWhileATableIsOnItsWay(t *testing.T) {
	needs.Time(t)
	for name, size := range map[string]int{"in the send queue": 2 * memnet.Window, "during the write": memnet.BufferSize} {
		memnet.Run(t, name, func(t *testing.T) { testLeaseEndsWhileATableIsOnItsWay(t, size) })
	}
}

func testLeaseEndsWhileATableIsOnItsWay(t *testing.T, size int) {
	c := newTestCluster(t, shortLease)
	c.load(append(filler(size), "mse|100|-1|a:1")...)
	old := c.Follower()
	a := start(t, c.managers[old.Name].address)
	routed(t, a, 100, "a:1")
	c.servedBy(old, a.ID())
	had := len(a.History())
	a.StopReading(true)
	a.DropConnections() // forces a full table
	c.Wait("a table is on its way", func() error {
		if c.managers[old.Name].sendQueuesEmpty() {
			return fmt.Errorf("not yet")
		}
		return nil
	})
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
			t.Errorf("a table that was taken back arrived: %v", e)
		}
	}
	noFaults(t, a)
}

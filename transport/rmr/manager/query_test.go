package manager

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"floe/fsm"
	"floe/routing/derive"
	"floe/scripts/floetest/fakecluster"
	"floe/scripts/floetest/memnet"
	"floe/scripts/rmrapp"
	"floe/transport/rmr/proto"
)

// newOtherCluster returns a cluster that routes type 100 to other:1.
func newOtherCluster(t *testing.T) *fakeNode {
	g := &fakeNode{Cluster: fakecluster.New(fsm.New(fsm.Config{}))}
	g.must(t, fsm.Init{ClusterID: "22222222-0000-0000-0000-000000000000", Instance: "IceStorm", Version: fsm.ProgramVersion})
	g.StoreConfiguration(g.View().Index+1, raft.Configuration{Servers: []raft.Server{{ID: "n1"}}})
	g.load(t, "mse|100|-1|other:1")
	return g
}

var stoppedKPI = fsm.RegisterApp{Name: "kpi:4560", Node: "n1", Control: []string{"10.0.0.1:4561", "kpi:4561"}}

func TestAppOfAnotherClusterGetsNoTable(t *testing.T) {
	for name, c := range map[string]struct {
		passive bool
		chunk   int
	}{"requesting": {}, "passive": {passive: true}, "split tables": {chunk: 1000}} {
		memnet.Run(t, name, func(t *testing.T) {
			g := newFakeNode(t)
			g.load(t, "mse|100|-1|a:1")
			g.must(t, stoppedKPI)
			split := func(cfg *Config) { cfg.Chunk = c.chunk }
			m := serve(t, g, split)
			other := newOtherCluster(t)
			address := serve(t, other, func(cfg *Config) { cfg.Lease = shortLease }).address
			if c.passive {
				address = ""
			}
			time.Sleep(200 * time.Millisecond)

			stranger := start(t, address, onHost(t, "rc", "10.0.0.1"))
			time.Sleep(listenOnlyRedial)
			other.must(t, fsm.ChangeListeners{Add: []string{"10.0.0.1:4561"}})
			time.Sleep(time.Minute)
			m.halt()
			m = serve(t, g, split)
			time.Sleep(time.Minute)

			wantRoute(t, stranger, "other:1")
			wantStates(t, m, "kpi:4560 unreachable")
			noFaults(t, stranger)
			if got := stranger.Stats(); got.Events != 1 || got.Queries != 2 {
				t.Errorf("Stats() = %+v, want one table, and one query for each start of the node", got)
			}
			if got := strings.Join(m.Warnings(), "\n"); !strings.Contains(got, "routes forget") || !strings.Contains(got, "kpi:4560") {
				t.Errorf("Warnings() = %q, want one about kpi:4560", got)
			}

			stranger.Close()
			routed(t, startServed(t, "", onHost(t, "kpi", "10.0.0.1")), 100, "a:1")
			if got := m.Warnings(); len(got) > 0 {
				t.Errorf("Warnings() = %q after the app's return", got)
			}
		})
	}
}

// After a restore into a new cluster, every app has the table of another cluster.
func TestDeclaredAppIsServedDespiteAnotherClustersTable(t *testing.T) {
	e2t := func(endpoint string) fsm.Op {
		return fsm.ChangeFacts{Changes: []derive.Change{{Kind: derive.PutE2T, E2T: endpoint}}}
	}
	for name, c := range map[string]struct {
		declare fsm.Op
		want    string
	}{
		"registered":           {fsm.RegisterApp{Name: "rc:4560", Node: "n1", Control: []string{"10.0.0.1:4561"}}, "a:1"},
		"listener":             {fsm.ChangeListeners{Add: []string{"10.0.0.1:4561"}}, "a:1"},
		"listener by name":     {fsm.ChangeListeners{Add: []string{"rc:4561"}}, "a:1"},
		"namesake elsewhere":   {fsm.RegisterApp{Name: "rc:4560", Node: "n1", Control: []string{"10.0.0.7:4561"}}, "other:1"},
		"in the inventory":     {e2t("10.0.0.1:38000"), "a:1"},
		"only the stopped app": {e2t("10.0.0.1:4560"), "other:1"},
		"another host":         {e2t("10.0.0.2:38000"), "other:1"},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			original := serve(t, newOtherCluster(t))
			a := startServed(t, original.address, onHost(t, "rc", "10.0.0.1"))
			original.halt()

			g := newFakeNode(t)
			g.load(t, "mse|100|-1|a:1")
			g.must(t, stoppedKPI)
			serve(t, g, resolving("rc", "10.0.0.1"))
			time.Sleep(time.Minute)
			wantRoute(t, a, "other:1")

			g.must(t, c.declare)
			time.Sleep(time.Minute)
			wantRoute(t, a, c.want)
		})
	}
}

func TestQueryDelaysOnlyAppsThatDoNotAnswer(t *testing.T) {
	for name, c := range map[string]struct {
		oldLibrary, paused bool
		routes             int
		answer             rmrapp.Answer
		want               time.Duration
		queries            uint64
	}{
		"answers":     {queries: 1},
		"mute":        {answer: rmrapp.Silent, want: 500 * time.Millisecond, queries: 2},
		"old library": {oldLibrary: true, want: 500 * time.Millisecond, queries: 2},
		"paused":      {paused: true, want: 5 * time.Second},

		"largest table that an old library can update": {routes: 2048, queries: 1},
		"table whose update would crash it":            {routes: 2049},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			g := newFakeNode(t)
			g.load(t, "mse|100|-1|a:1")
			m := serve(t, g)
			a := startServed(t, m.address, func(cfg *rmrapp.Config) { cfg.NoDeltaAck = c.oldLibrary })
			m.halt()
			routes := []string{"mse|100|-1|b:1"}
			for subID := range c.routes - 1 {
				routes = append(routes, fmt.Sprintf("mse|101|%d|b:1", subID))
			}
			g.load(t, routes...)
			a.SetAnswer(c.answer)
			if c.paused {
				a.Pause(true)
				time.AfterFunc(c.want, func() { a.Pause(false) })
			}

			began := time.Now()
			serve(t, g)
			routed(t, a, 100, "b:1")
			if took := time.Since(began).Truncate(100 * time.Millisecond); took != c.want || a.Stats().Queries != c.queries {
				t.Errorf("took %v and %d queries, want %v and %d", took, a.Stats().Queries, c.want, c.queries)
			}
		})
	}
}

func TestTableWaitsForUnansweredQueries(t *testing.T) {
	failed := func(h *harness) { h.apply(dialResult{address: "x:2", err: errNoQuorum}) }
	for name, c := range map[string]struct {
		prepare func(*harness)
		want    time.Duration
	}{
		"failover":          {func(*harness) {}, 500 * time.Millisecond},
		"listen-only":       {func(h *harness) { h.listenOnly = true }, 0},
		"only MEIDs":        {func(h *harness) { h.in.view.Routes.MapOnly = true }, 250 * time.Millisecond},
		"newcomer":          {failed, 3 * time.Second},
		"expected newcomer": {func(h *harness) { failed(h); h.in.view.Listeners = []string{"x:2"} }, 500 * time.Millisecond},
	} {
		h := sessionIn(t, stateDisconnected)
		c.prepare(h)
		h.apply(dialed("x:2"))
		h.apply(runningResult{&conn{}, false}) // for an earlier connection
		h.apply(runningResult{h.conn, true})
		if h.status.connected && h.status.err != "" {
			t.Errorf("%s: an unreachable app counts as connected before the answer", name)
		}

		var waited time.Duration
		for h.apply(tick{}) != "writeTable" && waited < time.Minute {
			waited += 50 * time.Millisecond
			h.in.now = h.in.now.Add(50 * time.Millisecond)
		}
		if waited != c.want || !h.status.connected {
			t.Errorf("%s: waited %v, want %v; connected: %v", name, waited, c.want, h.status.connected)
		}
	}
}

// An answer that finds its connection closed leaves the app mute.
func TestConnectionExpectsTheAnswerToAQuery(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		m := serve(t, newFakeNode(t))
		c := newConn(m.Manager, dial(t, memnet.Listen(t).Addr().String()))
		newDriver(m.Manager, "app:1").query(writeQuery{c, [][]byte{[]byte(idQuery)}})
		if !c.expectsAck() {
			t.Error("no answer is expected")
		}

		c.settle(proto.Ack{OK: true, Text: "7.1.n2"})
		if c.expectsAck() {
			t.Error("a second answer is expected")
		}
	})
}

func TestOnlyTaggedTableIDsNameAnotherCluster(t *testing.T) {
	v := newFakeNode(t).View()
	for id, want := range map[string]bool{
		"7.1-22222222_MTA.n1": true, "7.1-22222222.n1 table not complete": true,
		"7.1-11111111_MTA.n1": false, "7.1_MTA.n1": false, "7.1.n-22222222.x": false, "<id-missing>": false, "": false,
	} {
		if got := isOfOtherCluster(id, v); got != want {
			t.Errorf("isOfOtherCluster(%q) = %v", id, got)
		}
	}
}

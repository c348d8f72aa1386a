package manager

import (
	"fmt"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"floe/fsm"
	"floe/routing"
	"floe/routing/derive"
	"floe/scripts/floetest/memnet"
	"floe/scripts/rmrapp"
)

var hosts atomic.Uint32

// newIP returns an address that the test has not used yet.
func newIP() string { return fmt.Sprintf("127.0.1.%d", 1+hosts.Add(1)%250) }

// defaultPorts gives an app the library's default ports on an IP address of its own.
func defaultPorts() func(*rmrapp.Config) {
	ip := newIP()
	return func(c *rmrapp.Config) { c.Listen, c.Control = ip+":4560", ip+":4561" }
}

func e2t(kind derive.Kind, address string) fsm.Op {
	return fsm.ChangeFacts{Changes: []derive.Change{{Kind: kind, E2T: address}}}
}

// allCurrent waits until the state has n apps that all hold the latest table.
func allCurrent(t *testing.T, g interface{ View() *fsm.View }, n int) {
	t.Helper()
	eventually(t, fmt.Sprintf("%d apps are current", n), func() bool {
		v := g.View()
		for _, a := range v.Apps {
			if a.Acked != v.TableVersion() {
				return false
			}
		}
		return len(v.Apps) == n
	})
}

// serveListeners runs a manager with a shorter lease, so that it assigns listen-only apps soon.
func serveListeners(t *testing.T, change ...func(*Config)) (*fakeNode, *testManager) {
	g := newFakeNode(t)
	g.load(t, "mse|100|-1|a:1")
	return g, serve(t, g, append(change, func(c *Config) { c.Lease = 10 * time.Second })...)
}

func TestListenOnlyAppIsServedWhileInTheInventory(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g, m := serveListeners(t, func(c *Config) { c.Expire = 100 * time.Millisecond })
		a := start(t, "", defaultPorts())
		g.must(t, e2t(derive.PutE2T, a.ID()))
		allCurrent(t, g, 1)
		g.load(t, "updatert|start", "mse|100|-1|a:2")
		wait(t, a, "has a delta", func(a *rmrapp.App) bool { return kindOf(a) == routing.TableDelta && routeOf(a, 100) == "a:2" })

		a.Close()
		eventually(t, "Problems lists the app", func() bool { return strings.Contains(strings.Join(Problems(g.View()), ""), a.ID()) })
		eventually(t, "it is unreachable", func() bool {
			return !m.Reachable(testContext(t), a.ID()) && m.AllApps(testContext(t))[0].State == "unreachable"
		})
		if err := a.Restart(); err != nil {
			t.Fatal(err)
		}
		routed(t, a, 100, "a:2")
		allCurrent(t, g, 1)
		if st := m.AllApps(testContext(t))[0]; st.State != "current" || !m.Reachable(testContext(t), a.ID()) || len(Problems(g.View())) > 0 {
			t.Errorf("status = %+v, problems = %q, want a current, reachable app and no problems", st, Problems(g.View()))
		}
		g.must(t, e2t(derive.DropE2T, a.ID()))
		eventually(t, "its connection is closed", func() bool { return a.Connections() == 0 })
		noFaults(t, a)
	})
}

// An E2 termination is announced by IP address, but identifies itself by host name.
func TestListenOnlyAppGetsEntriesForItsOtherName(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g, m := serveListeners(t)
		service := newIP()
		name := func(c *rmrapp.Config) { c.Name = service }
		start(t, m.address, defaultPorts(), name)
		allCurrent(t, g, 1)
		a := start(t, "", defaultPorts(), name)
		g.load(t, "mse|100,"+a.ID()+"|-1|own:1")
		g.must(t, e2t(derive.PutE2T, a.DataAddress()))
		routed(t, a, 100, "own:1")
	})
}

func TestAppKnownUnderTwoNamesIsServedOnce(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g, m := serveListeners(t)
		announced := newIP()
		a := start(t, m.address, defaultPorts(), func(c *rmrapp.Config) { c.Address = announced })
		allCurrent(t, g, 1)
		// The manager recognizes the app's name at once. It learns from the acknowledgement that the data address
		// belongs to the same app.
		g.must(t, e2t(derive.PutE2T, a.ID()), e2t(derive.PutE2T, a.DataAddress()))
		allCurrent(t, g, 2)
		before := len(a.History())
		g.load(t, "updatert|start", "mse|100|-1|a:2")
		allCurrent(t, g, 2)
		routed(t, a, 100, "a:2")
		for _, e := range a.History()[before:] {
			if !e.Asked {
				t.Errorf("table also sent on a dialed connection: %v", e)
			}
		}
	})
}

func TestDataPortIsNotDialed(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g, m := serveListeners(t)
		ip := newIP()
		a := start(t, "", func(c *rmrapp.Config) { c.Listen = net.JoinHostPort(ip, fsm.ControlPort) })
		g.must(t, fsm.ChangeFacts{Changes: []derive.Change{{Kind: derive.Subscribe, SubID: 1, Endpoint: a.ID()}}}, e2t(derive.PutE2T, ip+":38000"))
		eventually(t, "the reason is shown", func() bool { return strings.Contains(m.AllApps(testContext(t))[0].Error, "is a data port") })
	})
}

func TestLibraryThatDoesNotAckDeltasGetsFullTables(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g, m := serveListeners(t, func(c *Config) { c.AckTimeout, c.DeltaTimeout = time.Hour, 0 })
		a := start(t, m.address, defaultPorts(), func(c *rmrapp.Config) { c.NoDeltaAck = true })
		allCurrent(t, g, 1)
		for _, to := range []string{"a:2", "a:3", "a:4", "a:5"} {
			g.load(t, "updatert|start", "mse|100|-1|"+to)
			routed(t, a, 100, to)
		}
		allCurrent(t, g, 1)
		for i, e := range a.History() {
			if (e.Kind == routing.TableDelta) != (i == 1) {
				t.Errorf("table %d = %v, want a delta only as table 1", i, e)
			}
		}
	})
}

func TestMEIDsWithoutRoutesKeepTheSeedTable(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		g.must(t, fsm.ChangeFacts{Changes: []derive.Change{{Kind: derive.Associate, E2T: "e:1", RANs: []string{"gnb"}}}})
		a := start(t, serve(t, g).address, defaultPorts(), func(c *rmrapp.Config) { c.Seed = "newrt|start\nmse|100|-1|seed:1\nnewrt|end\n" })
		wait(t, a, "has the RAN", func(a *rmrapp.App) bool { return len(a.MEIDs()) == 1 })
		if problems := Problems(g.View()); routeOf(a, 100) != "seed:1" || len(problems) != 1 {
			t.Errorf("route = %q, problems = %q, want seed:1 and one problem", routeOf(a, 100), problems)
		}
		g.load(t) // an explicitly loaded empty table does replace the seed
		routed(t, a, 100, "")
	})
}

func TestUncommittedRegistrationSurvivesARestart(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		onDisk := func(c *Config) { c.PendingDir, c.Lease = dir, longLease }
		files := func() int { entries, _ := os.ReadDir(dir); return len(entries) }
		g, m := serveListeners(t, onDisk)
		g.setQuorum(false)
		a := start(t, m.address, defaultPorts())
		routed(t, a, 100, "a:1")
		m.halt()
		serve(t, g, onDisk)
		g.setQuorum(true)
		g.load(t, "mse|100|-1|a:2")
		routed(t, a, 100, "a:2")
		eventually(t, "the file is removed", func() bool { return files() == 0 })
	})
}

func TestAppsSharingOneNameAllGetTables(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newTestCluster(t, shortLease)
		service := newIP()
		own := "mse|100," + service + ":4560|-1|"
		c.load(own + "a:1")
		var pods []*rmrapp.App
		for _, node := range []int{0, 0, 1} {
			pods = append(pods, start(t, c.managers[c.Nodes[node].Name].address, defaultPorts(), func(c *rmrapp.Config) { c.Name = service }))
			allCurrent(t, c.Nodes[1], len(pods))
		}
		c.load(own + "a:2")
		for _, a := range pods {
			routed(t, a, 100, "a:2")
		}
		pods[0].Close()
		pods[2].Close()
		allCurrent(t, c.Nodes[1], 1)
		c.load(own + "a:3")
		routed(t, pods[1], 100, "a:3")
	})
}

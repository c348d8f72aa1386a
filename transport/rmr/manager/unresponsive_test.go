package manager

import (
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"floe/fsm"
	"floe/routing"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/virtual"
	"floe/scripts/rmrapp"
)

// One app reads nothing, so that writes to it block, one reads slowly, and one is dead.
func TestUnhealthyAppsDoNotDelayOthers(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		m := serve(t, g)
		g.load(t, append(filler(2*memnet.BufferSize), "mse|100|-1|a:1")...)
		unhealthy := map[string]net.Conn{}
		for _, name := range []string{"hole:4560", "slow:4560", "dead:4560"} {
			nc := dial(t, m.address)
			send(t, nc, request(name, "127.0.0.1:1"))
			unhealthy[name] = nc
		}
		var trickling sync.WaitGroup
		trickling.Go(func() { trickle(unhealthy["slow:4560"]) })
		defer trickling.Wait()
		defer unhealthy["slow:4560"].Close()
		eventually(t, "they are registered", func() bool { return len(g.View().Apps) == len(unhealthy) })
		_ = unhealthy["dead:4560"].Close() // its control port is closed too
		fleet, err := rmrapp.StartFleet(5, func(int) rmrapp.Config { return rmrapp.Config{RouteManager: m.address, Network: memnet.Of(t)} })
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(fleet.Close)
		for _, a := range fleet {
			routed(t, a, 100, "a:1")
		}
		began := time.Now()
		g.load(t, "updatert|start", "mse|100|-1|a:2")
		for _, a := range fleet {
			routed(t, a, 100, "a:2")
		}
		within(t, "5 apps had the change", began, 50*time.Millisecond)
		for _, st := range m.Apps() {
			if _, found := unhealthy[st.Name]; found && st.VersionAcked != 0 {
				t.Errorf("unhealthy app %s has acknowledged: %+v", st.Name, st)
			}
		}
		noFaults(t, fleet...)
	})
}

// trickle reads one byte every 20 ms until the connection closes.
func trickle(nc net.Conn) {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for range tick.C {
		if _, err := nc.Read(make([]byte, 1)); err != nil {
			return
		}
	}
}

// within fails the test if more virtual time than limit has passed since began.
func within(t *testing.T, what string, began time.Time, limit time.Duration) {
	t.Helper()
	if took := time.Since(began); took > limit {
		t.Errorf("%s after %v, want at most %v", what, took, limit)
	}
}

// While an app reads slowly, more tables would only add to its backlog. Closing the connection is no better, because an
// app that finds its connection closed never acknowledges again.
func TestSlowReaderKeepsConnectionAndGetsNoExtraTables(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		m := serve(t, g)
		g.load(t, "mse|100|-1|a:1")
		a := start(t, m.address)
		waitAcked(t, g, m, 1)
		tables, before := len(a.History()), m.Stats()
		a.StopReading(true)
		g.load(t, append(filler(2*memnet.Window), "mse|100|-1|a:2")...)
		eventually(t, "the error is shown", func() bool { return strings.Contains(m.Apps()[0].Error, "not being read") })
		g.load(t, "updatert|start", "mse|100|-1|a:3")
		a.StopReading(false)
		routed(t, a, 100, "a:3")
		waitAcked(t, g, m, 1)
		if got := m.Stats(); got.Pushes != before.Pushes+2 || got.Unanswered != before.Unanswered {
			t.Errorf("stats = %+v, want two more pushes and no more timeouts than in %+v", got, before)
		}
		for _, e := range a.History()[tables:] {
			if !e.Asked || !e.Applied || e.Unsent != "" {
				t.Errorf("table = %v, want it applied and acknowledged on the request's connection", e)
			}
		}
		noFaults(t, a)
	})
}

func TestWriteFailsOnlyWithoutProgressOrLease(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		here, there := net.Pipe()
		t.Cleanup(func() { _ = there.Close() })
		c := &conn{nc: here}
		const pieces = 30
		always := func() time.Duration { return idleWait }
		read := make(chan int, 1)
		go func() {
			total, piece := 0, make([]byte, 100)
			for range pieces {
				time.Sleep(100 * time.Millisecond)
				n, _ := there.Read(piece)
				total += n
			}
			read <- total
		}()
		if err := c.write(make([]byte, 100), make([]byte, 100*(pieces-1)), 2*time.Second, always); err != nil {
			t.Error(err)
		}
		if got := <-read; got != 100*pieces {
			t.Errorf("bytes read = %d, want %d", got, 100*pieces)
		}
		if err := c.write(make([]byte, 100), nil, 100*time.Millisecond, always); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("write without a reader = %v, want a timeout", err)
		}
		over := time.Now().Add(100 * time.Millisecond)
		if err := c.write(make([]byte, 100), nil, time.Hour, func() time.Duration { return time.Until(over) }); !errors.Is(err, errLeaseExpired) {
			t.Errorf("write after the lease expired = %v, want errLeaseExpired", err)
		}
	})
}

// waitAcked waits until all apps are registered and have acknowledged the latest table.
func waitAcked(t testing.TB, g *fakeNode, m *testManager, apps int) {
	t.Helper()
	behind := func(st AppStatus) bool { return st.VersionAcked != g.View().TableVersion() }
	eventually(t, "all apps have acknowledged the latest table", func() bool {
		list := m.Apps()
		return len(list) == apps && !slices.ContainsFunc(list, behind)
	})
}

func waitAckedWithoutError(t testing.TB, g *fakeNode, m *testManager) {
	t.Helper()
	waitAcked(t, g, m, 1)
	eventually(t, "the error is cleared", func() bool { return m.Apps()[0].Error == "" })
}

func TestUnreachableAppIsRedialedAtAllAddresses(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		m := serve(t, g)
		g.load(t, "mse|100|-1|a:1")
		l := memnet.Listen(t)
		refuses := l.Addr().String()
		l.Close()
		a := start(t, "")
		g.must(t, member("n1", map[string][]string{Listener: {m.address}}))
		g.must(t, fsm.RegisterApp{Name: a.ID(), Node: "n1", Control: []string{m.address, refuses, a.ControlAddress()}})
		routed(t, a, 100, "a:1")
		if err := a.RefuseControl(true); err != nil {
			t.Fatal(err)
		}
		a.DropConnections()
		eventually(t, "the error is shown", func() bool {
			st := m.Apps()[0]
			return strings.Contains(st.Error, "unreachable") && !st.Connected
		})
		if err := a.RefuseControl(false); err != nil {
			t.Fatal(err)
		}
		g.load(t, "updatert|start", "mse|100|-1|a:2")
		routed(t, a, 100, "a:2")
		if m.Stats().BadInput != 0 {
			t.Error("the manager dialed its own listener")
		}
		noFaults(t, a)
	})
}

func TestSilentPeerMakesManagerTryOtherAddresses(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		m := serve(t, g, func(c *Config) { c.AckTimeout = 50 * time.Millisecond })
		g.load(t, "mse|100|-1|a:1")
		l := memnet.Listen(t)
		a := start(t, "")
		g.must(t, fsm.RegisterApp{Name: a.ID(), Node: "n1", Control: []string{l.Addr().String(), a.ControlAddress()}})
		routed(t, a, 100, "a:1")
		eventually(t, "the app has acknowledged at its own address", func() bool { return m.Apps()[0].Address == a.ControlAddress() && m.Apps()[0].Error == "" })
		noFaults(t, a)
	})
}

// For a long time only a wrong host accepts connections. The app must be found soon after it starts to listen, also
// while the routes keep changing.
func TestAppIsFoundAfterLongSilenceOfAWrongHost(t *testing.T) {
	for _, changing := range []bool{false, true} {
		memnet.Run(t, fmt.Sprintf("changing=%v", changing), func(t *testing.T) {
			g := newFakeNode(t)
			m := serve(t, g, func(c *Config) { c.AckTimeout, c.Redial = 50*time.Millisecond, 300*time.Millisecond })
			g.load(t, "mse|100|-1|a:1")
			wrong := silentListener(t)
			a := start(t, "")
			if err := a.RefuseControl(true); err != nil {
				t.Fatal(err)
			}
			control := []string{wrong, a.ControlAddress()}
			g.must(t, fsm.RegisterApp{Name: a.ID(), Node: "n1", Control: control})
			waits := func(what string, ok func() bool) {
				t.Helper()
				n := 0
				eventually(t, what, func() bool {
					if n++; changing && n%5 == 0 {
						g.load(t, "updatert|start", fmt.Sprintf("mse|101|-1|b:%d", n))
					}
					return ok()
				})
			}
			waits("the wrong host was sent several tables", func() bool { return m.Stats().Unanswered > 2 })
			if err := a.RefuseControl(false); err != nil {
				t.Fatal(err)
			}
			waits("the app has the table", func() bool { return routeOf(a, 100) == "a:1" })
			noFaults(t, a)
		})
	}
}

// silentListener accepts connections and never responds.
func silentListener(t *testing.T) (address string) {
	t.Helper()
	l := memnet.Listen(t)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for {
			nc, err := l.Accept()
			if err != nil {
				return
			}
			t.Cleanup(func() { _ = nc.Close() })
		}
	}()
	t.Cleanup(func() { _ = l.Close(); <-ended })
	return l.Addr().String()
}

// The app may read a table from an abandoned connection after a newer one, so the full table must be resent.
func TestAbandonedConnectionTriggersResend(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		m := serve(t, g, func(c *Config) { c.AckTimeout, c.Late = 200*time.Millisecond, 300*time.Millisecond })
		g.load(t, "mse|100|-1|a:1")
		a := start(t, "")
		wrong := silentListener(t)
		g.must(t, fsm.RegisterApp{Name: a.ID(), Node: "n1", Control: []string{wrong, a.ControlAddress()}})
		waitAcked(t, g, m, 1)
		wait(t, a, "has a second full table on its latest connection", func(a *rmrapp.App) bool {
			tables, newest := map[int]int{}, 0 // by connection, because late tables from older ones are interleaved
			for _, e := range a.History() {
				newest = max(newest, e.Conn)
				if e.Kind == routing.FullTable {
					tables[e.Conn]++
				}
			}
			return tables[newest] > 1
		})
	})
}

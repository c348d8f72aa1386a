package manager

import (
	"context"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"floe/fsm"
	"floe/routing/derive"
	"floe/scripts/floetest/memnet"
	"floe/scripts/rmrapp"
	"floe/transport/internal/appaddr"
	"floe/transport/rmr/proto"
)

// hostNetwork lets an app's connections come from its own IP address.
type hostNetwork struct {
	*memnet.Network
	ip string
}

func (n hostNetwork) DialContext(ctx context.Context, _, address string) (net.Conn, error) {
	return n.DialFrom(ctx, netip.MustParseAddr(n.ip), address)
}

// onHost configures an app with the default ports on a host of its own.
func onHost(t *testing.T, name, ip string) func(*rmrapp.Config) {
	return func(c *rmrapp.Config) {
		c.Name = name
		c.Listen = ip + ":4560"
		c.Control = ip + ":4561"
		c.Network = hostNetwork{memnet.Of(t), ip}
		c.Forgiving = false
	}
}

// resolving lets the manager find a name at an IP address.
func resolving(name, ip string) func(*Config) {
	return func(c *Config) {
		dial := c.Dial
		c.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			return dial(ctx, network, strings.Replace(address, name, ip, 1))
		}
	}
}

// startServed starts an app, and gives it time to get its table.
func startServed(t *testing.T, manager string, change ...func(*rmrapp.Config)) *rmrapp.App {
	a := start(t, manager, change...)
	time.Sleep(15 * time.Second)
	return a
}

// vanish stops an app whose address then stays silent until reuse is called, so that nothing proves its end.
func vanish(t *testing.T, a *rmrapp.App) (reuse func()) {
	reuse = memnet.Of(t).Blackhole(a.ControlAddress())
	a.Close()
	return reuse
}

func wantStates(t *testing.T, m *testManager, want ...string) {
	t.Helper()
	var got []string
	for _, a := range m.AllApps(t.Context()) {
		got = append(got, a.Name+" "+a.State)
	}
	if !slices.Equal(got, want) {
		t.Errorf("apps = %q, want %q", got, want)
	}
}

func wantRoute(t *testing.T, a *rmrapp.App, want string) {
	t.Helper()
	if got := routeOf(a, 100); got != want {
		t.Errorf("%s routes to %q, want %q", a.ID(), got, want)
	}
}

func TestWhoAnswered(t *testing.T) {
	g := newFakeNode(t)
	for name, control := range map[string][]string{
		"kpi:1":            {"10.0.0.1:2", "172.17.0.2:2", "kpi:2"},
		"kpi:1@10.0.0.2:2": {"10.0.0.2:2"},
		"rc:1":             {"10.0.0.1:2", "rc:2"},
		"ts:7":             {"10.0.0.1:2", "ts:2"},
		"moved:1":          {"10.0.0.8:2", "moved:2"},
	} {
		g.must(t, fsm.RegisterApp{Name: name, Control: control, Node: "n1"})
	}
	const own, service = "10.0.0.1:2", "10.9.9.9:2"
	sibling := identity{otherApp, "kpi:1@10.0.0.2:2"}
	for name, c := range map[string]struct {
		conn connState
		want identity
	}{
		"no answer":                         {connState{address: own, remote: own}, identity{}},
		"the app":                           {connState{address: own, remote: own, source: ackSource{"kpi:2", own}}, identity{}},
		"the app, elsewhere":                {connState{address: "kpi:2", remote: service, source: ackSource{"kpi:2", "10.0.0.5:2"}}, identity{}},
		"the app, renamed":                  {connState{address: "kpi:2", remote: service, source: ackSource{"pod:2", "10.0.0.5:2"}}, identity{}},
		"the app, after restore":            {connState{address: own, remote: own, source: ackSource{"kpi:2", own}, foreign: true}, identity{}},
		"the app, with a sibling's address": {connState{address: own, remote: own, source: ackSource{"kpi:2", "10.0.0.2:2"}}, identity{}},
		"its own connection":                {connState{accepted: true, source: ackSource{"rc:2", own}}, identity{}},
		"sibling behind Service":            {connState{address: "kpi:2", remote: service, source: ackSource{"kpi:2", "10.0.0.2:2"}}, sibling},
		"sibling behind NAT":                {connState{address: "kpi:2", remote: "10.0.0.2:2", source: ackSource{"kpi:2", "172.17.0.2:2"}}, sibling},
		"successor":                         {connState{address: own, remote: own, source: ackSource{"rc:2", own}}, identity{otherApp, "rc:1"}},
		"another data port":                 {connState{address: own, remote: own, source: ackSource{"ts:2", own}}, identity{standIn, "ts"}},
		"registered elsewhere":              {connState{address: own, remote: own, source: ackSource{"moved:2", own}}, identity{standIn, "moved"}},
		"another cluster":                   {connState{address: own, remote: own, source: ackSource{"x:2", own}, foreign: true}, identity{foreignApp, "x"}},
		"another cluster by name":           {connState{address: "kpi:2", remote: own, source: ackSource{"x:2", own}, foreign: true}, identity{foreignApp, "x"}},
	} {
		app, _ := g.View().App("kpi:1")
		s := &session{name: app.Name, control: app.Control}
		if got := s.whoAnswered(g.View(), &c.conn); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestSuccessorAtAnAddressKeepsItsOwnEntries(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*rmrapp.Config)
		answer rmrapp.Answer
	}{
		"requesting":  {change: func(*rmrapp.Config) {}},
		"old library": {change: func(c *rmrapp.Config) { c.NoDeltaAck = true }},
		"mute":        {change: func(*rmrapp.Config) {}, answer: rmrapp.Silent},
		"same host":   {change: func(c *rmrapp.Config) { c.Name, c.Listen = "kpi", "10.0.0.1:4570" }},
		// Its own record has another address, and its request has not arrived.
		"stand-in":     {change: func(c *rmrapp.Config) { c.RouteManager = "" }},
		"old stand-in": {change: func(c *rmrapp.Config) { c.RouteManager, c.NoDeltaAck = "", true }},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			g := newFakeNode(t)
			g.load(t, "mse|100|-1|logger:1", "mse|100,rc:4560|-1|own:1", "mse|100,kpi:4570|-1|own:1")
			m := serve(t, g)
			startServed(t, m.address, onHost(t, "rc", "10.0.0.2")).Close()
			reuse := vanish(t, startServed(t, m.address, onHost(t, "kpi", "10.0.0.1")))
			time.Sleep(10 * time.Second)

			successor := start(t, m.address, onHost(t, "rc", "10.0.0.1"), c.change)
			successor.SetAnswer(c.answer)
			reuse()
			time.Sleep(10 * time.Second)
			for range 60 {
				wantRoute(t, successor, "own:1")
				time.Sleep(time.Second)
			}
			noFaults(t, successor)
		})
	}
}

func TestVanishedAppAsksItsSuccessorOnceAndExpires(t *testing.T) {
	for name, c := range map[string]struct {
		complete, oldLibrary bool
		tables, queries      uint64
	}{
		"default":                 {tables: 1, queries: 1},
		"the stash is refilled":   {complete: true, tables: 2, queries: 1},
		"a wrong table is undone": {oldLibrary: true, tables: 3, queries: 12},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			g := newFakeNode(t)
			g.load(t, "mse|100|-1|a:1")
			m := serve(t, g, func(cfg *Config) { cfg.Expire, cfg.Complete = 5*time.Minute, c.complete })
			reuse := vanish(t, startServed(t, m.address, onHost(t, "kpi", "10.0.0.1")))
			time.Sleep(10 * time.Second)

			rc := start(t, m.address, onHost(t, "rc", "10.0.0.1"), func(cfg *rmrapp.Config) { cfg.NoDeltaAck = c.oldLibrary })
			reuse()
			time.Sleep(15 * time.Second)
			wantStates(t, m, "kpi:4560 unreachable", "rc:4560 current")
			if got := m.Apps()[0].Error; got != "unreachable: rc:4560 answers at 10.0.0.1:4561" {
				t.Errorf("error = %q", got)
			}
			if len(m.ExpectedApps()) != 2 || len(m.Warnings()) > 0 {
				t.Errorf("ExpectedApps() = %+v, Warnings() = %q, want both apps and no warning", m.ExpectedApps(), m.Warnings())
			}

			time.Sleep(6 * time.Minute)
			wantStates(t, m, "rc:4560 current")
			if got := rc.Stats(); got.Events != c.tables || got.Queries != c.queries || rc.Connections() != 1 {
				t.Errorf("got %+v and %d connections, want %d tables, %d queries and 1", got, rc.Connections(), c.tables, c.queries)
			}
		})
	}
}

func TestCutOffReplicaGetsItsTableAfterwards(t *testing.T) {
	for name, cut := range map[string]int{"older": 0, "newer": 1} {
		memnet.Run(t, name, func(t *testing.T) {
			g := newFakeNode(t)
			g.load(t, "mse|100|-1|a:1")
			m := serve(t, g, resolving("kpi", "10.0.0.1"))
			replicas := []*rmrapp.App{
				startServed(t, m.address, onHost(t, "kpi", "10.0.0.1")),
				startServed(t, m.address, onHost(t, "kpi", "10.0.0.2")),
			}

			heal := memnet.Of(t).Blackhole(replicas[cut].ControlAddress())
			replicas[cut].DropConnections()
			time.Sleep(time.Minute)
			if got := m.ExpectedApps(); name == "newer" && len(got) != 1 {
				t.Errorf("ExpectedApps() = %+v, want only the replica that answers", got)
			}
			g.load(t, "mse|100|-1|b:1")
			time.Sleep(time.Minute)
			if got := m.ExpectedApps(); len(got) != 1 || !got[0].Connected {
				t.Errorf("ExpectedApps() = %+v, want only the connected replica", got)
			}
			want := []string{"kpi:4560@10.0.0.1:4561", "kpi:4560"}[cut : cut+1]
			if got := m.Unreachable(t.Context()); !slices.Equal(got, want) {
				t.Errorf("Unreachable() = %q, want %q", got, want)
			}

			heal()
			time.Sleep(time.Minute)
			for _, a := range replicas {
				wantRoute(t, a, "b:1")
				if a.Connections() != 1 || a.Stats().Queries > 1 {
					t.Errorf("%s has %d connections after %d queries", a.ControlAddress(), a.Connections(), a.Stats().Queries)
				}
			}

			replicas[cut].Close()
			time.Sleep(time.Minute)
			if got := m.Apps(); len(got) != 1 {
				t.Errorf("Apps() = %+v, want the stopped replica to be forgotten", got)
			}
		})
	}
}

func TestAppThatWasDialedByNameBecomesAReplica(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		g.load(t, "mse|100|-1|a:1")
		m := serve(t, g, resolving("kpi", "10.0.0.1"))
		g.must(t, fsm.RegisterApp{Name: "kpi:4560", Node: "n1", Control: []string{"kpi:4561", "10.0.0.1:4561"}})
		older := startServed(t, "", onHost(t, "kpi", "10.0.0.1"))
		startServed(t, m.address, onHost(t, "kpi", "10.0.0.2"))

		g.load(t, "mse|100|-1|b:1")
		routed(t, older, 100, "b:1")
	})
}

func TestReplicaStaysIfOnlyItsProxyRefuses(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		g.load(t, "mse|100|-1|a:1")
		m := serve(t, g)
		startServed(t, m.address, onHost(t, "kpi", "10.0.0.1"))
		refuse := memnet.Of(t).Blackhole("10.0.0.2:4561")
		g.must(t, fsm.RegisterApp{Name: "kpi:4560@10.0.0.9:4561", Node: "n1", Control: []string{"10.0.0.9:4561", "10.0.0.2:4561"}, Time: 1})
		time.Sleep(time.Minute)
		wantStates(t, m, "kpi:4560 current", "kpi:4560@10.0.0.9:4561 unreachable")

		refuse()
		time.Sleep(time.Minute)
		wantStates(t, m, "kpi:4560 current")
	})
}

func TestLastReplicaDoesNotGiveWayToAVanishedOne(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		g.load(t, "mse|100|-1|a:1")
		g.must(t, fsm.ChangeFacts{Changes: []derive.Change{{Kind: derive.PutE2T, E2T: "kpi:4560"}}})
		m := serve(t, g, resolving("kpi", "10.0.0.3"))
		memnet.Of(t).Blackhole("10.0.0.2:4561")
		g.must(t, fsm.RegisterApp{Name: "kpi:4560@10.0.0.2:4561", Node: "n1", Control: []string{"10.0.0.2:4561"}, Time: 1})
		startServed(t, m.address, onHost(t, "kpi", "10.0.0.1"), func(c *rmrapp.Config) { c.Control = "10.0.0.1:4571" }).Close()
		time.Sleep(time.Minute)
		if got := m.Problems(); len(got) != 1 {
			t.Errorf("Problems() = %q, want one", got)
		}

		routed(t, startServed(t, "", onHost(t, "kpi", "10.0.0.3")), 100, "a:1")
	})
}

func TestStandInIsServedUntilItHasARecordOfItsOwn(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		g.load(t, "mse|100|-1|a:1")
		g.must(t, stoppedKPI, fsm.ChangeListeners{Add: []string{"10.0.0.1:4561"}})
		m := serve(t, g)
		passive := startServed(t, "", onHost(t, "e2t", "10.0.0.1"))
		wantRoute(t, passive, "a:1")
		wantStates(t, m, "kpi:4560 unreachable")
		if got := m.AllApps(t.Context())[0].Error; !strings.Contains(got, `"e2t" answers`) {
			t.Errorf("error = %q, want the stand-in's name", got)
		}

		startServed(t, m.address, onHost(t, "kpi", "10.0.0.2"))
		wantStates(t, m, "10.0.0.1:4561 current", "kpi:4560 current")
	})
}

func TestStrangersConnectionIsReleasedOnceItCloses(t *testing.T) {
	h := sessionIn(t, stateStale)
	c := h.conn
	c.done = make(chan struct{})
	h.apply(ack{Ack: proto.Ack{OK: true, Text: "7.1-22222222.n1"}, conn: c, source: ackSource{name: "rc:2"}})
	if got := h.apply(tick{}); got != "" || !h.dialer.vacated["x:2"] || !h.status.foreignAnswers {
		t.Errorf("got %q and %+v, want a refused address that is not dialed again", got, h.status)
	}

	close(c.done)
	h.in.now = h.in.now.Add(time.Second)
	if got := h.apply(tick{}); got != "releaseConn dialApp" || h.status.foreignAnswers {
		t.Errorf("got %q and %+v, want no stranger", got, h.status)
	}
}

func TestConnectionsThatCloseUnansweredAreRedialedWithABackoff(t *testing.T) {
	h := sessionIn(t, stateDisconnected)
	h.in.now = h.in.now.Add(time.Minute)
	for _, address := range h.control {
		h.apply(tick{})
		r := dialed(address)
		r.conn.opened = h.in.now
		h.apply(r)
		if got := h.apply(connLost{}); got != "releaseConn" {
			t.Errorf("got %q, want no search for another node", got)
		}
	}
	if got := h.apply(tick{}); got != "" {
		t.Errorf("got %q, want a pause after the round", got)
	}
}

func TestLookupsByAddressPreferTheNewestApp(t *testing.T) {
	g := newFakeNode(t)
	for _, host := range []string{"a", "c", "b"} {
		g.must(t, fsm.RegisterApp{Name: host + ":1", Node: "n1", Control: []string{"10.0.0.1:2", host + ":2"}})
	}
	g.must(t, stoppedKPI)
	book := &addressBook{apps: g.View().Apps}
	got := []string{
		appAt(g.View(), "10.0.0.1:2"),
		book.alias(&connState{remote: "10.0.0.1:2"}).Name,
		book.alias(&connState{source: ackSource{"c:2", "10.0.0.1:2"}}).Name,
	}
	if want := []string{"b:1", "b:1", "c:1"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// runProxy passes each connection to an address on to target.
func runProxy(t *testing.T, address, target string) {
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	l := memnet.ListenAt(t, address)
	network := hostNetwork{memnet.Of(t), appaddr.Host(address)}
	pass := func(to, from net.Conn) {
		defer context.AfterFunc(t.Context(), func() { _ = from.Close() })()
		_, _ = io.Copy(to, from)
		_ = to.Close()
	}
	running.Go(func() {
		for {
			front, err := l.Accept()
			if err != nil {
				return
			}
			if back, err := network.DialContext(t.Context(), "tcp", target); err == nil {
				running.Go(func() { pass(front, back) })
				running.Go(func() { pass(back, front) })
			}
		}
	})
}

func TestProxyInFrontOfTheManagerCostsNoTime(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		g.load(t, "mse|100|-1|a:1")
		m := serve(t, g)
		runProxy(t, "10.0.0.9:4561", m.address)
		a := startServed(t, "10.0.0.9:4561", onHost(t, "kpi", "10.0.0.1"))

		a.DropConnections()
		g.load(t, "mse|100|-1|b:1")
		time.Sleep(100 * time.Millisecond)
		wantRoute(t, a, "b:1")

		a.Close()
		for range 60 {
			time.Sleep(time.Second)
			wantStates(t, m, "kpi:4560 unreachable")
		}
		if got := m.Stats().BadInput; got != 0 {
			t.Errorf("BadInput = %d, want 0", got)
		}
	})
}

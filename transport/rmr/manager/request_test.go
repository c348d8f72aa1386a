package manager

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/fsm"
	"floe/routing"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/needs"
	"floe/scripts/floetest/syncbuf"
	"floe/scripts/rmrapp"
	"floe/transport/rmr/proto"
)

var dial = memnet.Dial

func send(t testing.TB, nc net.Conn, m proto.Message) {
	t.Helper()
	b, err := proto.Append(nil, &m)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := nc.Write(b); err != nil {
		t.Fatal(err)
	}
}

func request(name, src string) proto.Message {
	return proto.Message{Type: proto.TypeRequest, Src: []byte(src), SrcIP: []byte(src), Payload: proto.TableRequest{Name: name, Time: 1}.Append(nil)}
}

func TestInvalidMessagesAreRefusedAndCounted(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		g.load(t, "mse|100|-1|a:1")
		m := serve(t, g)
		long := strings.Repeat("n", 60)
		for name, msg := range map[string]proto.Message{
			"table data":           {Type: proto.TypeTable, Payload: []byte("newrt|start|1\nmse|100|-1|evil:1\nnewrt|end|1\n")},
			"health check":         {Type: 100, Payload: []byte("?")},
			"no name":              {Type: proto.TypeRequest, Payload: []byte("\n\x00")},
			"no port":              request("app", "app:1"),
			"a long name":          request(long+":4560", "app:4561"),
			"an invalid name":      request("a|b:4560", "app:4561"),
			"a long payload":       {Type: proto.TypeRequest, Payload: []byte("app:1 " + strings.Repeat("x", 2000))},
			"an unknown app's ack": {Type: proto.TypeAck, Src: []byte("app:4561"), Payload: proto.AppendAccepted(nil, "1.1.n1")},
		} {
			before := m.Stats()
			nc := dial(t, m.address)
			send(t, nc, msg)
			send(t, nc, proto.Message{Type: 7}) // once this is counted, msg has been handled
			want := uint64(2)
			if msg.Type == proto.TypeAck {
				want = 1
			}
			eventually(t, name+" is refused", func() bool { return m.Stats().BadInput == before.BadInput+want })
			if now := m.Stats(); now.Requests != before.Requests {
				t.Errorf("%s: requests = %d, want %d", name, now.Requests, before.Requests)
			}
		}
		if v := g.View(); len(v.Apps) != 0 || v.Routes.State().Table.Len() != 1 {
			t.Errorf("apps, routes = %d, %d, want 0, 1", len(v.Apps), v.Routes.State().Table.Len())
		}
	})
}

func TestRequestWithOverlongSourceIsRefused(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		g.load(t, "mse|100|-1|a:1")
		m := serve(t, g)
		msg := request("app:4560", "")
		msg.Src = bytes.Repeat([]byte("s"), proto.MaxSource)
		b, err := proto.Append(nil, &msg)
		if err != nil {
			t.Fatal(err)
		}
		b[50+76+63] = 's' // overwrite the terminating NUL
		if _, err := dial(t, m.address).Write(b); err != nil {
			t.Fatal(err)
		}
		eventually(t, "it is refused", func() bool { return m.Stats().BadInput == 1 })
		if m.Stats().Requests != 0 {
			t.Error("the refused request was also counted as accepted")
		}
	})
}

func TestSecondAppOnOneConnectionIsRefused(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		m := serve(t, g)
		nc := dial(t, m.address)
		send(t, nc, request("a:4560", "a:4561"))
		send(t, nc, request("b:4560", "b:4561"))
		send(t, nc, request("a:4560", "a:4561"))
		eventually(t, "all three requests are handled", func() bool { s := m.Stats(); return s.Requests == 2 && s.BadInput == 1 })
		eventually(t, "a is registered", func() bool { _, ok := g.View().App("a:4560"); return ok })
		if len(g.View().Apps) != 1 || g.registrations() != 1 {
			t.Errorf("apps = %v after %d registrations, want one of each", g.View().Apps, g.registrations())
		}
	})
}

// fromIPv6 is a network whose connections come from ::1.
type fromIPv6 struct{ *memnet.Network }

func (n fromIPv6) DialContext(ctx context.Context, _, address string) (net.Conn, error) {
	return n.DialFrom(ctx, netip.IPv6Loopback(), address)
}

func TestAppIsServedOverIPv6(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		m := serveOn(t, g, "[::1]:0")
		g.load(t, "mse|100|-1|[::1]:4560")
		a := start(t, m.address, func(c *rmrapp.Config) {
			c.Listen, c.Control, c.Network = "[::1]:0", "[::1]:0", fromIPv6{memnet.Of(t)}
		})
		routed(t, a, 100, "[::1]:4560")
		eventually(t, "it is registered", func() bool { app, ok := g.View().App(a.ID()); return ok && first(app.Control) == a.ControlAddress() })
		a.DropConnections()
		g.load(t, "updatert|start", "mse|100|-1|[::1]:4561")
		routed(t, a, 100, "[::1]:4561")
		noFaults(t, a)
	})
}

func TestEarlyRequestGetsItsResponseOnceATableExists(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		m := serve(t, g)
		a := start(t, m.address, func(c *rmrapp.Config) { c.Every = 20 * time.Millisecond })
		wait(t, a, "has repeated its request", func(a *rmrapp.App) bool { return a.Stats().Asked > 3 })
		eventually(t, "it is registered", func() bool { _, ok := g.View().App(a.ID()); return ok })
		if got := g.registrations(); got != 1 {
			t.Errorf("registrations for one connection = %d, want 1", got)
		}
		if len(a.History()) != 0 || m.Stats().Pushes != 0 {
			t.Error("a table was pushed before one was loaded")
		}
		g.load(t) // empty, but a table
		wait(t, a, "has a table", (*rmrapp.App).Ready)
		noFaults(t, a)
	})
}

// The app that requested without a quorum is registered once the quorum is back.
func TestManagerWithoutQuorumRespondsButDoesNotPush(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		m := serve(t, g, func(c *Config) { c.Lease = shortLease })
		g.load(t, "mse|100|-1|a:1")
		old := start(t, m.address)
		routed(t, old, 100, "a:1")
		waitAcked(t, g, m, 1)
		eventually(t, "there is a lease", m.lease.valid)
		g.setQuorum(false)
		eventually(t, "the lease has expired", func() bool { return !m.lease.valid() })
		g.load(t, "updatert|start", "mse|100|-1|a:2") // as if it had been committed before the quorum was lost
		m.caughtUp(t)
		fresh := start(t, m.address)
		routed(t, fresh, 100, "a:2")
		if _, ok := g.View().App(fresh.ID()); ok || len(old.History()) != 1 {
			t.Errorf("new app registered = %v, old app's tables = %d, want false, 1", ok, len(old.History()))
		}
		g.setQuorum(true)
		routed(t, old, 100, "a:2")
		eventually(t, "it is registered", func() bool { app, ok := g.View().App(fresh.ID()); return ok && app.Acked == g.View().TableVersion() })
		if len(fresh.History()) != 1 {
			t.Errorf("tables for one version = %d, want 1", len(fresh.History()))
		}
		noFaults(t, old, fresh)
	})
}

// The table of a removed node is no longer updated, so the app must keep requesting.
func TestNonMemberRefusesRequests(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		g.load(t, "mse|100|-1|old:1")
		var member atomic.Bool
		m := serve(t, g, func(c *Config) { c.Member = member.Load })
		a := start(t, m.address)
		wait(t, a, "has repeated its request", func(a *rmrapp.App) bool { return a.Stats().Asked > 2 })
		eventually(t, "it is refused", func() bool { return m.Stats().BadInput > 0 })
		if a.Ready() || len(m.Apps()) > 0 {
			t.Errorf("ready = %v, apps = %+v, want false and none; stats: %+v", a.Ready(), m.Apps(), m.Stats())
		}
		member.Store(true)
		routed(t, a, 100, "old:1")
	})
}

// A restarted app requests the full table. An app that lost its connection does not, and must be dialed.
func TestRestartedOrDisconnectedAppGetsFullTable(t *testing.T) {
	needs.Loopback(t)
	t.Run("sockets", testRestartedOrDisconnectedAppGetsFullTable)
	memnet.Run(t, "memory", testRestartedOrDisconnectedAppGetsFullTable)
}

func testRestartedOrDisconnectedAppGetsFullTable(t *testing.T) {
	g := newFakeNode(t)
	m := serve(t, g, func(c *Config) {
		c.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			if !strings.HasPrefix(address, "127.0.0.2:") {
				return nil, syscall.ECONNREFUSED // the app's port number may belong to another process there
			}
			return memnet.For(t).DialContext(ctx, network, address)
		}
	})
	g.load(t, "mse|100|-1|a:1", "mme_ar|o:1|m1")
	a := start(t, m.address, ownAddress, func(c *rmrapp.Config) { c.Every = time.Hour })
	routed(t, a, 100, "a:1")
	eventually(t, "it is registered", func() bool { _, ok := g.View().App(a.ID()); return ok })
	one, _ := g.View().App(a.ID())
	if err := a.Restart(); err != nil {
		t.Fatal(err)
	}
	routed(t, a, 100, "a:1")
	eventually(t, "the app has a new serial", func() bool { two, _ := g.View().App(a.ID()); return two.Serial > one.Serial && two.Acked > 0 })
	asked := a.Stats().Asked
	a.DropConnections()
	g.load(t, "updatert|start", "mme_ar|o:2|m2")
	wait(t, a, "has the change", func(a *rmrapp.App) bool { return a.MEIDs()["m2"] == "o:2" })
	if a.Stats().Asked != asked {
		t.Error("the app sent another request")
	}
	if e, _ := a.Last(); e.Asked || kindOf(a) == routing.TableDelta {
		t.Errorf("last table = %v, want a full table on a dialed connection", e)
	}
	noFaults(t, a)
}

// An open connection counts as a sign of life.
func TestIdleConnectedAppIsNotForgotten(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		const expire = 2 * time.Second
		m := serve(t, g, func(c *Config) { c.Expire = expire })
		g.load(t, "mse|100|-1|a:1")
		for what, happens := range map[string]func(a *rmrapp.App) error{
			"its connection breaks": func(a *rmrapp.App) error { a.DropConnections(); return nil },
			"another node pushed to it": func(a *rmrapp.App) error {
				_, err := g.Call(t.Context(), "n1", resendMethod, []byte(a.ID()))
				return err
			},
		} {
			a := start(t, m.address)
			routed(t, a, 100, "a:1")
			eventually(t, "the acknowledgement is committed", func() bool { app, _ := g.View().App(a.ID()); return app.Acked > 0 })
			had := len(a.History())
			time.Sleep(10 * expire)
			if err := happens(a); err != nil {
				t.Fatal(err)
			}
			wait(t, a, "gets the full table after: "+what, func(a *rmrapp.App) bool { return len(a.History()) > had })
			if _, known := g.View().App(a.ID()); !known {
				t.Errorf("%s: the app was forgotten, want it kept", what)
			}
			a.Close()
		}
	})
}

// An app that returns at other addresses keeps a single record, and apps that are gone expire.
func TestUnreachableAppsAreForgotten(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		m := serve(t, g, func(c *Config) {
			c.Expire = 700 * time.Millisecond
			c.Redial = 200 * time.Millisecond
			c.DialTimeout = 100 * time.Millisecond
		})
		g.load(t, "mse|100|-1|a:1")
		end := func(a *rmrapp.App) {
			wait(t, a, "has a table", (*rmrapp.App).Ready)
			a.Close()
		}
		stays := start(t, m.address)
		for range 20 {
			end(start(t, m.address))
		}
		same := start(t, m.address)
		for range 5 { // the same name from other control ports
			end(same)
			data := same.DataAddress()
			same = start(t, m.address, func(c *rmrapp.Config) { c.Listen = data })
		}
		routed(t, same, 100, "a:1")
		eventually(t, "only the running apps remain", func() bool {
			app, _ := g.View().App(same.ID())
			return len(g.View().Apps) == 2 && slices.Equal(app.Control, []string{same.ControlAddress()})
		})
		g.load(t, "updatert|start", "mse|100|-1|a:2")
		routed(t, stays, 100, "a:2")
		routed(t, same, 100, "a:2")
		noFaults(t, stays, same)
	})
}

func TestControlAddressesComeFromPeerAndSources(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		m := serve(t, g)
		for _, test := range []struct{ src, srcIP, want string }{
			{"app:4561", "10.0.0.1:4561", "127.0.0.1:4561 10.0.0.1:4561 app:4561"},
			{"app:4561", "app:4561", "127.0.0.1:4561 app:4561"},
			{"[fe80::1]:99", "[fe80::1]:99", "127.0.0.1:99 [fe80::1]:99"},
			{"", "", ""},
			{"nonsense", "a|b:1", "127.0.0.1:1"},
		} {
			name := fmt.Sprintf("app-%d:4560", len(test.src)+100*len(test.srcIP))
			msg := request(name, test.src)
			msg.SrcIP = []byte(test.srcIP)
			send(t, dial(t, m.address), msg)
			var app fsm.App
			eventually(t, "it is registered", func() (ok bool) { app, ok = g.View().App(name); return ok })
			if got := strings.Join(app.Control, " "); got != test.want {
				t.Errorf("control addresses for %q, %q = %s, want %s", test.src, test.srcIP, got, test.want)
			}
		}
	})
}

func TestRegistrationsAreLimited(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		b := &rateLimiters{rate: 50}
		now := time.Now()
		a, other := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")
		var last time.Duration
		for i := range 150 {
			last = b.reserve(a, now)
			if free := i < 50; free != (last == 0) {
				t.Fatalf("registration %d waits %v, want a wait only after the first 50", i, last)
			}
		}
		if last != 2*time.Second {
			t.Errorf("last wait = %v, want 2s", last)
		}
		if b.reserve(other, now) != 0 || b.reserve(a, now.Add(5*time.Second)) != 0 {
			t.Error("the limit affects another address, or does not recover")
		}

		g := newFakeNode(t)
		g.load(t, "mse|100|-1|a:1")
		m := serve(t, g, func(c *Config) { c.Rate = 1; c.Exempt = func(netip.Addr) bool { return false } })
		var apps []*rmrapp.App
		began := time.Now()
		for range 3 {
			apps = append(apps, start(t, m.address))
		}
		for _, a := range apps {
			routed(t, a, 100, "a:1") // the response is not rate-limited
		}
		eventually(t, "all are registered", func() bool { return len(g.View().Apps) == 3 })
		if took := time.Since(began); took < 2*time.Second || took > 2100*time.Millisecond {
			t.Errorf("3 were registered after %v, want 2s", took)
		}
	})
}

func TestAppsAndConnectionsOverTheLimitAreRefused(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		g.load(t, "mse|100|-1|a:1")
		var log syncbuf.Buffer
		m := serve(t, g, func(c *Config) {
			c.Connections, c.Apps, c.Log = 3, 2, hclog.New(&hclog.LoggerOptions{Output: &log})
		})
		one, two := start(t, m.address), start(t, m.address)
		routed(t, one, 100, "a:1")
		routed(t, two, 100, "a:1")
		nc := dial(t, m.address)
		send(t, nc, request("a:4560", "a:4561"))
		// The log line follows shortly after the counter.
		eventually(t, "the third app is refused", func() bool {
			return m.Stats().BadInput == 1 && strings.Contains(log.String(), "2 apps are already served")
		})
		extra := dial(t, m.address)
		if _, err := extra.Read(make([]byte, 1)); err == nil {
			t.Error("the fourth connection was not closed")
		}
		if got := m.Stats(); got.RefusedConns != 1 || got.Connections != 3 || got.Sessions != 2 {
			t.Errorf("Stats() = %+v, want 1 refused connection, 3 open ones and 2 sessions", got)
		}
		if want := "connection refused"; !strings.Contains(log.String(), want) {
			t.Errorf("no %q in:\n%s", want, log.String())
		}
	})
}

// The test runs two rounds, and restarts the manager in the second.
func TestFirstTableContainsAllMEIDs(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		var lines []string
		for i := range 200 {
			lines = append(lines, fmt.Sprintf("mme_ar|o:%d|gnb_%d", 1+i%3, i))
		}
		g.load(t, append(lines, "mse|100|-1|%meid")...)
		for range 2 {
			m := serve(t, g)
			a := start(t, m.address)
			wait(t, a, "has a table", (*rmrapp.App).Ready)
			if e := a.History(); len(a.MEIDs()) != 200 || len(e) != 1 {
				t.Errorf("got %d MEIDs in %d tables, want 200 in 1", len(a.MEIDs()), len(e))
			}
			m.halt()
		}
	})
}

// These frames would crash or hang the RMR library.
func TestMalformedFrameClosesOnlyItsConnection(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		g.load(t, "mse|100|-1|a:1")
		m := serve(t, g)
		a := start(t, m.address)
		routed(t, a, 100, "a:1")
		msg := request("app:4560", "app:4561")
		good, err := proto.Append(nil, &msg)
		if err != nil {
			t.Fatal(err)
		}
		for name, n := range map[string]struct {
			at    int
			value uint32
		}{
			"no length": {0, 0}, "2 GiB": {0, 0x7fffffff}, "negative length": {0, 0x80000001},
			"header near 2^32": {50 + 196, 0xffffff9c}, "short header": {50 + 196, 200}, "negative payload": {50 + 4, 0xffffffff}, "payload beyond the frame": {50 + 4, 5000},
		} {
			b := bytes.Clone(good)
			if n.at == 0 {
				binary.LittleEndian.PutUint32(b, n.value)
				binary.BigEndian.PutUint32(b[4:], n.value)
			} else {
				binary.BigEndian.PutUint32(b[n.at:], n.value)
			}
			before := m.Stats().BadInput
			nc := dial(t, m.address)
			if _, err := nc.Write(b); err != nil {
				t.Fatal(err)
			}
			if _, err := nc.Read(make([]byte, 1)); err == nil {
				t.Errorf("%s: got a response, want a closed connection", name)
			}
			eventually(t, name+" is counted", func() bool { return m.Stats().BadInput == before+1 })
		}
		g.load(t, "updatert|start", "mse|100|-1|a:2")
		routed(t, a, 100, "a:2")
		noFaults(t, a)
	})
}

func TestRefusedMessagesAreLoggedOncePerAddress(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		var log syncbuf.Buffer
		m := serve(t, g, func(c *Config) { c.Log = hclog.New(&hclog.LoggerOptions{Output: &log}) })
		for i := range 3 {
			nc := dialFrom(t, byte(2+i), m.address)
			for range 2 {
				send(t, nc, proto.Message{Type: proto.TypeTable, Payload: []byte("newrt|start\n")})
			}
		}
		eventually(t, "all are refused", func() bool { return m.Stats().BadInput == 6 })
		for i := range 3 {
			if n := linesWith(log.String(), "message refused", fmt.Sprintf("peer=127.0.0.%d:", 2+i)); n != 1 {
				t.Errorf("%d lines about 127.0.0.%d, want 1:\n%s", n, 2+i, log.String())
			}
		}
	})
}

// Names are not authenticated, so each takeover of a name is logged with the new and the old address.
func TestNameTakeoverIsLogged(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		g.load(t, "mse|100|-1|a:1")
		var log syncbuf.Buffer
		m := serve(t, g, func(c *Config) { c.Log = hclog.New(&hclog.LoggerOptions{Output: &log}) })
		requestFrom := func(host byte, name string) {
			t.Helper()
			send(t, dialFrom(t, host, m.address), request(name, name))
			eventually(t, name+" is taken", func() bool {
				app, _ := g.View().App(name)
				return strings.HasPrefix(first(app.Control), fmt.Sprintf("127.0.0.%d:", host))
			})
		}
		names := []string{"127.0.0.11:1", "127.0.0.12:1"}
		for i, name := range names {
			requestFrom(byte(2+i), name)
		}
		for _, name := range names {
			requestFrom(9, name)
		}
		for i, name := range names {
			line := []string{"[WARN]", "requests from another address", "app=" + name, "peer=127.0.0.9:", fmt.Sprintf("before=[\"127.0.0.%d:", 2+i)}
			if n := linesWith(log.String(), line...); n != 1 {
				t.Errorf("%d lines about %s, want 1:\n%s", n, name, log.String())
			}
		}
	})
}

// dialFrom connects from 127.0.0.HOST.
func dialFrom(t *testing.T, host byte, address string) net.Conn {
	t.Helper()
	return memnet.DialFrom(t, fmt.Sprintf("127.0.0.%d", host), address)
}

// linesWith counts the log lines that contain all parts.
func linesWith(log string, parts ...string) (n int) {
	for line := range strings.Lines(log) {
		if !slices.ContainsFunc(parts, func(p string) bool { return !strings.Contains(line, p) }) {
			n++
		}
	}
	return n
}

func TestAppWhoseNameEndsInABlankIsServed(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		g.load(t, "mse|100|-1|a:1")
		a := start(t, serve(t, g).address, func(c *rmrapp.Config) { c.Name = "127.0.0.1 " })
		routed(t, a, 100, "a:1")
		allCurrent(t, g, 1)
		a.DropConnections()
		g.load(t, "mse|100|-1|a:2")
		routed(t, a, 100, "a:2")
		allCurrent(t, g, 1)
	})
}

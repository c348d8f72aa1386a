package manager

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"floe/fsm"
	"floe/routing"
	"floe/scripts/floetest/memnet"
	"floe/scripts/rmrapp"
)

func TestFirstPushIsAFullTableWhileRoutesChange(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		m := serve(t, g)
		g.load(t, "mse|100|-1|a:1")
		stop, stopped := make(chan struct{}), make(chan struct{})
		go func() {
			defer close(stopped)
			for i := 0; ; i++ {
				select {
				case <-stop:
					return
				default:
					g.load(t, "updatert|start", fmt.Sprintf("mse|100|-1|a:%d", 2+i%1000))
				}
				if runtime.Gosched(); i%20 == 19 {
					time.Sleep(10 * time.Millisecond) // lets virtual time pass
				}
			}
		}()
		var apps []*rmrapp.App
		for range 5 {
			apps = append(apps, start(t, m.address))
		}
		for _, a := range apps {
			wait(t, a, "has five tables", func(a *rmrapp.App) bool { return len(a.History()) >= 5 })
		}
		close(stop)
		<-stopped
		g.load(t, "updatert|start", "mse|100|-1|last:1")
		for _, a := range apps {
			routed(t, a, 100, "last:1")
			for i, e := range a.History() {
				if !e.Applied || (e.Kind == routing.FullTable) != (i == 0) || !e.Asked {
					t.Errorf("event %d = %v, want it applied on the request's connection, and only the first as a full table", i, e)
				}
			}
		}
		noFaults(t, apps...)
	})
}

func TestAcknowledgementsAreCommitted(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		m := serve(t, g)
		g.load(t, "mse|100|-1|a:1", "mse|101|-1|%meid", "mme_ar|o:1|m1 m2")
		a := start(t, m.address)
		routed(t, a, 100, "a:1")
		acked := func() {
			t.Helper()
			eventually(t, "the acknowledgement is committed", func() bool {
				app, _ := g.View().App(a.ID())
				return app.Acked == g.View().TableVersion() && app.Node == "n1"
			})
		}
		acked()
		g.load(t, "updatert|start", "mme_del|m1")
		if g.View().Routes.Gone.Len() != 1 {
			t.Error("no tombstone")
		}
		wait(t, a, "has forgotten m1", func(a *rmrapp.App) bool { return len(a.MEIDs()) == 1 })
		acked()
		if got := kindOf(a); got != routing.MapUpdate {
			t.Errorf("map change was sent as %v, want a map update", got)
		}
		st := m.Apps()
		if len(st) != 1 || st[0].Name != a.ID() || st[0].VersionAcked != g.View().TableVersion() || st[0].VersionSent != st[0].VersionAcked || st[0].Error != "" || !st[0].Connected || st[0].AgeSeconds > 20 {
			t.Errorf("unexpected app status: %+v", st)
		}
		noFaults(t, a)
	})
}

// A change that does not affect an app counts as acknowledged without a push. Entries for unknown senders go to all
// apps.
func TestEntriesForOtherAppsAreNotPushed(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		m := serve(t, g)
		a := start(t, m.address, func(c *rmrapp.Config) { c.Name = "localhost" })
		b := start(t, m.address, func(c *rmrapp.Config) { c.Name = "localhost" })
		g.load(t, "mse|100,"+a.ID()+"|-1|a:1", "mse|101|-1|c:1", "mse|102,nobody:1|-1|c:1")
		routed(t, b, 101, "c:1")
		routed(t, a, 100, "a:1")
		both := func(v uint64) func() bool {
			return func() bool {
				for _, id := range []string{a.ID(), b.ID()} {
					if app, _ := g.View().App(id); app.Acked < v {
						return false
					}
				}
				return true
			}
		}
		eventually(t, "both acknowledged", both(g.View().TableVersion()))
		before := len(b.History())
		g.load(t, "updatert|start", "mse|100,"+a.ID()+"|-1|a:2")
		routed(t, a, 100, "a:2")
		eventually(t, "the change counts as acknowledged", both(g.View().TableVersion()))
		if got := len(b.History()); got != before {
			t.Errorf("tables after a change for another app = %d, want %d", got, before)
		}
		g.load(t, "updatert|start", "mse|102,nobody:1|-1|c:2")
		wait(t, b, "has the entry for an unknown sender", func(b *rmrapp.App) bool { return len(b.History()) == before+1 })
		g.load(t, "updatert|start", "del|100,"+a.ID()+"|-1")
		routed(t, a, 100, "")
		noFaults(t, a, b)
	})
}

// An entry that was omitted because its sender was another app must be sent once that app is forgotten.
func TestEntryOfAForgottenAppIsSentToAll(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		m := serve(t, g)
		a := start(t, m.address)
		other := "other:4560"
		g.must(t, fsm.RegisterApp{Name: other, Node: "n9"})
		ref, _ := g.View().App(other)
		g.load(t, "mse|100|-1|a:1", "mse|101,"+other+","+strings.Replace(a.ID(), "127.0.0.1", "127.0.0.9", 1)+"|-1|c:1", "mse|102,"+other+"|-1|c:1")
		routed(t, a, 100, "a:1")
		waitAcked(t, g, m, 1)
		before := len(a.History())
		g.must(t, fsm.ForgetApps{Apps: []fsm.AppRef{{Name: other, Serial: ref.Serial}}})
		wait(t, a, "gets the entry", func(a *rmrapp.App) bool { return len(a.History()) == before+1 })
		noFaults(t, a)
	})
}

func TestRefusedTableIsReportedAndResentInFull(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		m := serve(t, g)
		g.load(t, "mse|100|-1|a:1")
		a := start(t, m.address)
		routed(t, a, 100, "a:1")
		a.SetAnswer(rmrapp.Refusing)
		g.load(t, "updatert|start", "mse|100|-1|a:2", "mme_ar|o:1|m1")
		eventually(t, "the refusal is shown", func() bool {
			st := m.Apps()
			return len(st) == 1 && strings.Contains(st[0].Error, "refused: ") && strings.Contains(st[0].Error, "missing table records") && st[0].VersionAcked < st[0].VersionSent
		})
		var refused []rmrapp.Event
		wait(t, a, "refuses three times", func(a *rmrapp.App) bool {
			refused = slices.DeleteFunc(a.History(), func(e rmrapp.Event) bool { return e.Applied })
			return len(refused) >= 3
		})
		if pause := refused[2].At.Sub(refused[1].At); pause != time.Second {
			t.Errorf("sent again after %v, want 1s", pause)
		}
		a.SetAnswer(rmrapp.Honest)
		routed(t, a, 100, "a:2")
		eventually(t, "no error is left", func() bool { return m.Apps()[0].Error == "" })
		if got := kindOf(a); got != routing.FullTable {
			t.Errorf("table after a refusal = %v, want a full table", got)
		}
		noFaults(t, a)
	})
}

func TestRefusedMEIDMapIsResent(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		m := serve(t, g)
		g.load(t, "mse|100|-1|a:1")
		a := start(t, m.address)
		routed(t, a, 100, "a:1")
		waitAcked(t, g, m, 1)
		a.SetAnswer(rmrapp.Refusing)
		g.load(t, "updatert|start", "mme_ar|o:1|m1")
		wait(t, a, "refuses a map", func(a *rmrapp.App) bool {
			return slices.ContainsFunc(a.History(), func(e rmrapp.Event) bool { return e.Kind == routing.MapUpdate && !e.Applied })
		})
		a.SetAnswer(rmrapp.Honest)
		wait(t, a, "has the map", func(a *rmrapp.App) bool { return a.MEIDs()["m1"] == "o:1" })
		for _, test := range []struct {
			text, want string
		}{{"newrt|start|1\n", "table of version 5"}, {"updatert|start|1\n", "update to version 5"}, {"meid_map|start|1\n", "MEID map update to version 5"}} {
			c := content{snapshot: &snapshot{version: 5}, full: strings.HasPrefix(test.text, "newrt"), texts: [][]byte{[]byte(test.text)}}
			if got := c.describe(); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		}
		noFaults(t, a)
	})
}

func TestAppThatStopsAcknowledgingStillGetsChanges(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		m := serve(t, g, func(c *Config) { c.AckTimeout = 100 * time.Millisecond })
		g.load(t, "mse|100|-1|a:1", "mme_ar|o:1|m1 m2 m3")
		a := start(t, m.address)
		routed(t, a, 100, "a:1")
		waitAcked(t, g, m, 1)
		a.SetAnswer(rmrapp.Silent)
		for i := range 12 { // more than maxPossiblyHeld
			g.load(t, "updatert|start", fmt.Sprintf("mse|100|-1|b:%d", i+1), fmt.Sprintf("mme_ar|o:1|x%d", i), fmt.Sprintf("mme_del|x%d", i-1))
			routed(t, a, 100, fmt.Sprintf("b:%d", i+1))
		}
		eventually(t, "the error is shown", func() bool { return strings.Contains(m.Apps()[0].Error, "not acknowledged") })
		g.load(t, "updatert|start", "mme_del|m1 m2 x11")
		wait(t, a, "has deleted the MEIDs", func(a *rmrapp.App) bool { return len(a.MEIDs()) == 1 })
		for _, e := range a.History() {
			if !e.Asked {
				t.Errorf("table arrived on a dialed connection although the app is connected: %v", e)
			}
		}
		a.SetAnswer(rmrapp.Refusing)
		polls := 0
		eventually(t, "the refusal is shown", func() bool {
			if polls%500 == 0 { // the backoff for an unchanged table has reached minutes, so force a push
				g.load(t, "updatert|start", fmt.Sprintf("mse|100|-1|c:%d", polls+1))
			}
			polls++
			return strings.Contains(m.Apps()[0].Error, "refused")
		})
		a.SetAnswer(rmrapp.Honest)
		eventually(t, "the app acknowledges again", func() bool { // the refusal has reset that backoff
			st := m.Apps()[0]
			return st.Error == "" && st.VersionAcked == g.View().TableVersion()
		})
		noFaults(t, a)
	})
}

func TestLargeTableIsSplitAtRecordBoundaries(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		m := serve(t, g, func(c *Config) { c.Chunk = 4000 })
		var lines []string
		for i := range 5000 {
			lines = append(lines, fmt.Sprintf("mse|%d|-1|some-host-with-a-long-name-%d.namespace.cluster.local:4560", 1000+i, i))
		}
		g.load(t, lines...)
		a := start(t, m.address)
		routed(t, a, 5999, "some-host-with-a-long-name-4999.namespace.cluster.local:4560")
		g.load(t, append([]string{"updatert|start"}, lines[:100]...)...) // changes nothing
		g.load(t, "updatert|start", "mse|100|-1|a:1")
		routed(t, a, 100, "a:1")
		want, err := a.TextOf("newrt|start\n" + strings.Join(lines, "\n") + "\nmse|100|-1|a:1\nnewrt|end\n")
		got, err2 := a.Text()
		if err != nil || err2 != nil || got != want {
			t.Errorf("the app's table differs from the loaded one; errors: %v, %v", err, err2)
		}
		waitAcked(t, g, m, 1)
		before := len(a.History())
		a.DropConnections() // the manager dials it and resends the full table
		wait(t, a, "has received the table again", func(a *rmrapp.App) bool { return len(a.History()) > before })
		if e, _ := a.Last(); e.Asked || e.Kind != routing.FullTable || !e.Applied {
			t.Errorf("last table = %v, want a full table, applied on a dialed connection", e)
		}
		noFaults(t, a)
	})
}

// After an incomplete table, the next table must start in a way that lets the app acknowledge both.
func TestTableAfterAnIncompleteOneIsAcknowledged(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		m := serve(t, g, func(c *Config) { c.Chunk = 1 << 20 })
		g.load(t, "mse|100|-1|a:1")
		a := start(t, m.address)
		routed(t, a, 100, "a:1")
		waitAcked(t, g, m, 1)
		// Another node serves it, and dies in the middle of a table.
		app, _ := g.View().App(a.ID())
		g.must(t, fsm.SetServing{Assign: []fsm.Assignment{{Name: app.Name, Serial: app.Serial, Node: "n9"}}})
		eventually(t, "it is not served", func() bool { return m.driver(a.ID()) == nil })
		sendTable(t, dial(t, a.ControlAddress()), "1", "newrt|start|1\nmse|7|-1|x:1\n")
		wait(t, a, "has a table open", (*rmrapp.App).Open)
		a.DropConnections()
		g.must(t, fsm.SetServing{Assign: []fsm.Assignment{{Name: app.Name, Serial: app.Serial, Node: "n1"}}})
		g.load(t, "updatert|start", "mse|100|-1|a:2")
		routed(t, a, 100, "a:2")
		eventually(t, "it acknowledged", func() bool { return m.Apps()[0].VersionAcked == g.View().TableVersion() })
		noFaults(t, a)
	})
}

func TestTablesReflectRelaysTopicsAndDeadEndpoints(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		g.must(t, member("n1", map[string][]string{"rmr": {"n1:4560"}, "rmr-topics": {"n1:4563"}}), member("n0", map[string][]string{"rmr": {"n0:4560"}, "rmr-topics": {"n0:4563"}}))
		// Otherwise the leader would mark n0 as back in, as it does for any node outside the cluster.
		g.StoreConfiguration(g.View().Index+1, raft.Configuration{Servers: []raft.Server{{ID: "n1"}, {ID: "n0"}}})
		m := serve(t, g)
		g.load(t, "mse|100|-1|topic:x;topic:y;a:1", "mse|101|-1|a:1,topic:x", "mse|102|-1|a:1,b:1", "mse|103|-1|a:1", "mse|104|-1|%meid")
		a := start(t, m.address)
		routed(t, a, 100, "n1:4563,n0:4563;a:1")
		routed(t, a, 101, "a:1,n1:4563")
		g.must(t, fsm.SetServing{Out: []string{"n0"}})
		routed(t, a, 100, "n1:4563;a:1")
		g.must(t, fsm.SetProbed{Dead: []string{"a:1"}})
		routed(t, a, 102, "b:1")
		routed(t, a, 103, "a:1") // a group's last endpoint stays even if it is dead
		routed(t, a, 101, "n1:4563")
		mtype := int32(104)
		g.must(t, fsm.SetRelay{On: true, MType: &mtype}, fsm.SetServing{In: []string{"n0"}}, fsm.SetProbed{Alive: []string{"a:1"}})
		routed(t, a, 104, "n1:4560,n0:4560")
		routed(t, a, 102, "a:1,b:1")
		g.must(t, fsm.SetRelay{On: true})
		routed(t, a, 103, "n1:4560,n0:4560")
		g.must(t, member("n1", nil), member("n0", nil), fsm.SetRelay{})
		routed(t, a, 100, "a:1")
		routed(t, a, 103, "a:1")
		noFaults(t, a)
	})
}

func TestVersionWithoutVisibleChangeIsNotPushed(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		m := serve(t, g)
		g.load(t, "mse|100|-1|a:1")
		a := start(t, m.address)
		routed(t, a, 100, "a:1")
		g.must(t, fsm.SetServing{Out: []string{"n9"}}, fsm.SetProbed{Dead: []string{"x:1"}})
		waitAcked(t, g, m, 1)
		if got := len(a.History()); got != 1 {
			t.Errorf("tables = %d, want 1", got)
		}
		noFaults(t, a)
	})
}

// An app that got its table from a node without a quorum is registered late. By then some of its MEIDs may have been
// deleted, and their tombstones dropped.
func TestMEIDDeletedBeforeRegistrationIsRemovedFromApp(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		m := serve(t, g, func(c *Config) { c.AckTimeout, c.Lease = 100*time.Millisecond, shortLease })
		g.load(t, "mse|100|-1|a:1", "mme_ar|o:1|m1 m2")
		g.setQuorum(false)
		eventually(t, "the lease has expired", func() bool { return !m.lease.valid() })
		a := start(t, m.address)
		a.SetAnswer(rmrapp.Silent)
		wait(t, a, "has both", func(a *rmrapp.App) bool { return len(a.MEIDs()) == 2 })
		g.load(t, "updatert|start", "mme_del|m1")
		var many []string // more than the state keeps
		for i := range 10_000 {
			many = append(many, fmt.Sprint("x", i))
		}
		for part := range slices.Chunk(many, 100) {
			g.load(t, "updatert|start", "mme_ar|o:1|"+strings.Join(part, " "))
			g.load(t, "updatert|start", "mme_del|"+strings.Join(part, " "))
		}
		g.Skip(20_000)
		g.must(t, fsm.AckApps{}) // drops the tombstones: they are old, and no registered app needs them
		if g.View().Routes.Gone.Len() != 0 {
			t.Fatal("the tombstone was not dropped")
		}
		g.setQuorum(true)
		wait(t, a, "has forgotten m1", func(a *rmrapp.App) bool { return len(a.MEIDs()) == 1 })
		noFaults(t, a)
	})
}

// nonAckingApp returns a dialed app that has applied its table but never acknowledges.
func nonAckingApp(t *testing.T, change func(*Config)) (*fakeNode, *testManager, *rmrapp.App) {
	g := newFakeNode(t)
	m := serve(t, g, change)
	g.load(t, "mse|100|-1|a:1", "mme_ar|o:1|m1 m2")
	a := start(t, "")
	a.SetAnswer(rmrapp.Silent)
	g.must(t, fsm.RegisterApp{Name: a.ID(), Node: "n1", Control: []string{a.ControlAddress(), "127.0.0.1:1"}})
	routed(t, a, 100, "a:1")
	return g, m, a
}

// A change waits only until the app has had time to read the previous table, not for its acknowledgement.
func TestAppThatNeverAcksGetsChangesAfterOneSecond(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g, _, a := nonAckingApp(t, func(c *Config) { c.AckTimeout = time.Hour })
		began := time.Now()
		g.load(t, "updatert|start", "mse|100|-1|a:2", "mme_del|m1")
		wait(t, a, "has a second table", func(a *rmrapp.App) bool { return len(a.History()) > 1 })
		if took := time.Since(began); took < time.Second || took > 1100*time.Millisecond || kindOf(a) != routing.FullTable || routeOf(a, 100) != "a:2" || len(a.MEIDs()) != 1 {
			t.Errorf("after %v: %v, MEIDs %v, want a full table with route a:2 and 1 MEID after 1 to 1.1 s", took, a.History(), a.MEIDs())
		}
		noFaults(t, a)
	})
}

func TestAppThatNeverAcksIsNotForgotten(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const expire = 2 * time.Second
		g, m, a := nonAckingApp(t, func(c *Config) { c.AckTimeout, c.Expire = 500*time.Millisecond, expire })
		for i, began := 1, time.Now(); time.Since(began) < expire+expire/4; i++ {
			to := fmt.Sprintf("b:%d", i)
			g.load(t, "updatert|start", "mse|100|-1|"+to)
			routed(t, a, 100, to)
		}
		if st := m.Apps(); len(st) != 1 || !st[0].Connected || !strings.Contains(st[0].Error, "restart") {
			t.Errorf("unexpected app status: %+v", st)
		}
		if events := a.History(); events[0].Conn != events[len(events)-1].Conn {
			t.Errorf("the app was dialed again: %v", events)
		}
		noFaults(t, a)
	})
}

func TestRouteChangesAreFullTablesOnlyWithComplete(t *testing.T) {
	for complete, want := range map[bool]routing.Kind{false: routing.TableDelta, true: routing.FullTable} {
		memnet.Run(t, fmt.Sprint(complete), func(t *testing.T) {
			g := newFakeNode(t)
			g.load(t, "mse|101|-1|%meid", "mme_ar|o:1|m1 m2 m3")
			a := start(t, serve(t, g, func(c *Config) { c.Complete = complete }).address)
			for i := 1; i <= 2; i++ {
				allCurrent(t, g, 1)
				to := fmt.Sprint("a:", i)
				g.load(t, "updatert|start", "mse|100|-1|"+to, fmt.Sprint("mme_del|m", i))
				routed(t, a, 100, to)
				if kindOf(a) != want || len(a.MEIDs()) != 3-i {
					t.Errorf("change %d: got %v and the MEIDs %v, want %v and %d MEIDs", i, kindOf(a), a.MEIDs(), want, 3-i)
				}
			}
			g.load(t, "updatert|start", "mme_ar|o:1|m4")
			wait(t, a, "has a map update", func(a *rmrapp.App) bool { return kindOf(a) == routing.MapUpdate })
			noFaults(t, a)
		})
	}
}

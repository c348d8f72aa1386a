package manager

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/virtual"
)

// largeView has the voters 000 to 002 and a hundred non-voters. Node N is on host hN.
func largeView() *fsm.View {
	v := &fsm.View{}
	for i := range 103 {
		id := fmt.Sprintf("%03d", i)
		at := []string{"h" + id + ":1"}
		v.Servers = append(v.Servers, fsm.Server{ID: id, Voter: i < 3})
		v.Members = append(v.Members, fsm.Member{ID: id, Addresses: map[string][]string{"peer": at, Listener: at, relayListener: at}})
	}
	return v
}

func TestTablesListALimitedNumberOfNodes(t *testing.T) {
	v := largeView()
	v.Distribution.Out = []string{"002", "060"}
	for node, want := range map[string]string{"001": "[h001:1 h000:1]", "050": "[h050:1]", "060": "[h000:1 h001:1]"} {
		if got := fmt.Sprint(addresses(v, node, relayListener)); got != want {
			t.Errorf("node %s: got %s, want %s", node, got, want)
		}
	}
	for _, m := range v.Members[:3] {
		delete(m.Addresses, relayListener)
	}
	v.Routes.Version = 1
	if got := addresses(v, "000", relayListener); len(got) != maxShared || !leaseholders(v)["034"] {
		t.Errorf("without a voter that relays: %v, leases of %v", got, leaseholders(v))
	}
}

func TestOnlyNodesThatAffectAppsNeedALease(t *testing.T) {
	v := largeView()
	expect := func(want ...string) {
		t.Helper()
		if got := slices.Sorted(maps.Keys(leaseholders(v))); !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
		for _, s := range v.Servers {
			if needsLease(v, s.ID) != slices.Contains(want, s.ID) {
				t.Errorf("node %s disagrees with the leader", s.ID)
			}
		}
	}
	expect()
	v.Distribution.Out = []string{"060"}
	expect("060")
	v.Apps = []fsm.App{{Name: "a", Node: "050"}}
	expect("000", "001", "002", "050", "060")
	v.Apps = append(v.Apps, fsm.App{Name: "b", Node: "070"})
	expect("000", "001", "002", "050", "060", "070")
}

func TestLeaseTimeoutStartsWhenNodeFirstNeedsALease(t *testing.T) {
	const lease = time.Second
	v, r, now := largeView(), newLeaseTracker(), time.Now()
	r.observeLeader("002", "000", now)
	r.setLeading(true, now)
	after := func(d time.Duration, want string) {
		t.Helper()
		now = now.Add(d)
		r.recordRenewal("000", now)
		if got := fmt.Sprint(r.plan(v, now, lease, lease)); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	after(0, "{[] [] []}")
	after(time.Hour, "{[] [] []}")
	v.Apps = []fsm.App{{Name: "a", Node: "050", Control: []string{"h050:2"}}, {Name: "b", Node: "050", Control: []string{"x:2", "h070:2"}}}
	after(time.Hour, "{[] [] []}")
	if !r.nextExpiry.Equal(now.Add(lease)) {
		t.Errorf("next check after %v, want one lease", r.nextExpiry.Sub(now))
	}
	after(lease, "{[] [] []}")
	after(1, "{[001 002] [] []}")
	after(withMargin(longerLease), "{[001 002 050] [] [{a 0 000} {b 0 070}]}")
}

// watchedNode counts the calls of View.
type watchedNode struct {
	*fakeNode
	views atomic.Int64
}

func (g *watchedNode) View() *fsm.View { g.views.Add(1); return g.fakeNode.View() }

func TestUnusedManagerDoesNotPoll(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := &watchedNode{fakeNode: newFakeNode(t)}
		m := New(Config{Cluster: g})
		go m.Run(t.Context())
		defer m.Shutdown(context.Background())
		time.Sleep(time.Minute)
		g.views.Store(0)
		if time.Sleep(10 * time.Minute); g.views.Load() != 0 {
			t.Errorf("calls of View = %d, want 0", g.views.Load())
		}
		g.load(t, "mse|100|-1|a:1")
		if virtual.Wait(); !m.lease.valid() {
			t.Error("no lease after routes were loaded")
		}
	})
}

func TestChangeOfTheAppsWakesOnlyTheSessionsThatItConcerns(t *testing.T) {
	for name, test := range map[string]struct {
		connected, dialed bool
		change            func(own, other *fsm.App)
		want              bool
	}{
		"own acknowledgement":    {connected: true, change: func(own, _ *fsm.App) { own.Acked++ }},
		"another app registers":  {connected: true, change: func(_, other *fsm.App) { other.Serial++ }},
		"registered again":       {connected: true, change: func(own, _ *fsm.App) { own.Serial++ }, want: true},
		"moved":                  {connected: true, change: func(own, _ *fsm.App) { own.Assigned++ }, want: true},
		"forgotten":              {connected: true, change: func(own, _ *fsm.App) { own.Name = "a:0" }, want: true},
		"may be another's alias": {connected: true, dialed: true, change: func(_, other *fsm.App) { other.Acked++ }, want: true},
		"may be superseded":      {change: func(_, other *fsm.App) { other.Acked++ }, want: true},
	} {
		old := &fsm.View{Apps: []fsm.App{{Name: "a:1", Serial: 1, Assigned: 1, Dialed: test.dialed}, {Name: "b:1", Serial: 2, Assigned: 2}}}
		v := &fsm.View{Apps: slices.Clone(old.Apps)}
		test.change(&v.Apps[0], &v.Apps[1])
		d := newDriver(&Manager{}, "a:1")
		d.status.Store(&status{connected: test.connected})
		if got := d.concernedByApps(old, v); got != test.want {
			t.Errorf("%s: woken = %v, want %v", name, got, test.want)
		}
	}
}

func TestConnectedSessionIsWokenByTablesAndNodesButNotByOtherApps(t *testing.T) {
	memnet.Run(t, "changes", func(t *testing.T) {
		g := newFakeCluster(t, 2)
		g.load(t, "mse|100|-1|a:1")
		m := serve(t, g, func(c *Config) { c.Lease = time.Hour })
		d := newDriver(m.Manager, "x:1") // it does not run, so its signal stays
		d.status.Store(&status{connected: true})
		close(d.done)
		m.mu.Lock()
		m.sessions["x:1"] = d
		m.mu.Unlock()
		register := func(name, node string) func() {
			return func() { g.must(t, fsm.RegisterApp{Name: name, Node: node, Control: []string{name + "1"}}) }
		}
		for _, step := range []struct {
			name   string
			change func()
			want   bool
		}{
			{"its app registers", register("x:1", "n1"), true},
			{"another app registers", register("y:1", "n2"), false},
			{"a route changes", func() { g.load(t, "updatert|start", "mse|100|-1|a:2") }, true},
			{"a node is out", func() { g.must(t, fsm.SetServing{Out: []string{"n2"}}) }, true},
		} {
			step.change()
			time.Sleep(time.Second)
			if woken := len(d.changed) > 0; woken != step.want {
				t.Errorf("%s: woken = %v, want %v", step.name, woken, step.want)
			}
			for len(d.changed) > 0 {
				<-d.changed
			}
		}
	})
}

// A removal takes two commits: the Raft configuration, and then the member record.
func TestTablesNameNoNodeThatIsBeingRemoved(t *testing.T) {
	member := func(id string) fsm.Member {
		return fsm.Member{ID: id, Addresses: map[string][]string{relayListener: {id + ":4560"}, topicListener: {id + ":4563"}}}
	}
	for name, test := range map[string]struct {
		servers []fsm.Server
		want    []string
	}{
		"n3 votes":           {[]fsm.Server{{ID: "n1", Voter: true}, {ID: "n2", Voter: true}, {ID: "n3", Voter: true}}, []string{"n2", "n1", "n3"}},
		"n3 has no vote":     {[]fsm.Server{{ID: "n1", Voter: true}, {ID: "n2", Voter: true}, {ID: "n3"}}, []string{"n2", "n1"}},
		"n3 has left Raft":   {[]fsm.Server{{ID: "n1", Voter: true}, {ID: "n2", Voter: true}}, []string{"n2", "n1"}},
		"no listener's vote": {[]fsm.Server{{ID: "n0", Voter: true}, {ID: "n1"}, {ID: "n3"}}, []string{"n2", "n1", "n3"}},
	} {
		v := &fsm.View{Servers: test.servers, Members: []fsm.Member{member("n1"), member("n2"), member("n3")}}
		var relays, topics []string
		for _, id := range test.want {
			relays = append(relays, id+":4560")
			topics = append(topics, id+":4563")
		}

		w := newRewriter(v, "n2")
		if diff := cmp.Diff([][]string{relays, topics}, [][]string{w.relays, w.topics}); diff != "" {
			t.Errorf("%s: (-want +got)\n%s", name, diff)
		}
	}
}

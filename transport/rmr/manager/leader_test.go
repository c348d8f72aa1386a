package manager

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
)

// A removed node that rejoins replays the log, and so passes through old tables. Its earlier lease must not let it push
// them.
func TestLeaseDoesNotPermitPushingOlderState(t *testing.T) {
	var l lease
	soon := time.Now().Add(time.Hour)
	if l.state().covers(9, 9) || !l.extend(soon, 10) || l.state().covers(9, 10) || l.state().covers(10, 9) || !l.state().covers(10, 10) {
		t.Error("wrong coverage for a lease that began at index 10")
	}
	if l.extend(soon, 20) || l.state().covers(19, 19) || !l.state().covers(20, 10) {
		t.Error("wrong coverage after a renewal at index 20")
	}
	l.drop()
	if !l.extend(soon, 30) || l.state().covers(30, 29) || !l.state().covers(30, 30) {
		t.Error("wrong coverage for a new lease at index 30")
	}
	if l.extend(soon, 5); !l.state().covers(5, 5) {
		t.Error("a lease from a leader at the lower index 5 does not cover that index")
	}
}

func TestPlanMarksExpiredNodesOutAndMovesTheirApps(t *testing.T) {
	now := time.Now()
	v := &fsm.View{
		Servers: []fsm.Server{{ID: "n1", Voter: true}, {ID: "n2", Voter: true}, {ID: "n3", Voter: true}},
		Members: []fsm.Member{{ID: "n1", Addresses: map[string][]string{Listener: {"n1:4561"}}}, {ID: "n2", Addresses: map[string][]string{Listener: {"n2:4561"}}}, {ID: "n3"}, {ID: "n4"}},
		Apps:    []fsm.App{{Name: "a", Node: "n1", Serial: 1}, {Name: "b", Node: "n3", Serial: 2}, {Name: "c", Node: "gone", Serial: 3}},
	}
	const limit = 10 * time.Second
	ago := func(d time.Duration) time.Time { return now.Add(-d) }
	known := map[string]time.Time{"n1": ago(time.Hour), "n2": ago(time.Hour), "n3": ago(time.Hour), "gone": ago(time.Hour)}
	for name, test := range map[string]struct {
		since time.Duration
		heard map[string]time.Duration
		out   []string
		quits string
		want  string
	}{
		"all live":                {time.Hour, map[string]time.Duration{"n1": 1, "n2": 1, "n3": 1}, nil, "", "out [] in [] c>n2"},
		"one is dead":             {time.Hour, map[string]time.Duration{"n1": limit + 1, "n2": 1, "n3": 1}, nil, "", "out [n1] in [] a>n2 c>n2"},
		"renewed just in time":    {time.Hour, map[string]time.Duration{"n1": limit, "n2": 1, "n3": 1}, nil, "", "out [] in [] c>n2"},
		"a new leader":            {limit, map[string]time.Duration{}, nil, "", "out [] in []"},
		"a new leader has waited": {limit + 1, map[string]time.Duration{"n2": 1}, nil, "", "out [n1 n3] in [] a>n2 b>n2 c>n2"},
		"back":                    {time.Hour, map[string]time.Duration{"n1": 1, "n2": 1, "n3": 1}, []string{"n1", "zz"}, "", "out [] in [n1 zz] c>n2"},
		"removed, with a record":  {time.Hour, map[string]time.Duration{"n1": 1, "n2": 1, "n3": 1}, []string{"n4"}, "", "out [] in [] c>n2"},
		"resigned while out":      {time.Hour, map[string]time.Duration{"n1": 1, "n2": 1, "n3": 1}, []string{"n1"}, "n1", "out [] in [] a>n2 c>n2"},
		"out under a new leader":  {limit, map[string]time.Duration{}, []string{"n1", "gone"}, "", "out [] in []"},
		"still out":               {time.Hour, map[string]time.Duration{"n1": limit + 1, "n2": 1, "n3": 1}, []string{"n1"}, "", "out [] in [] a>n2 c>n2"},
		"no leader":               {0, map[string]time.Duration{}, nil, "", "out [] in []"},
		"resigned":                {time.Second, map[string]time.Duration{"n1": 1, "n2": 1, "n3": 1}, nil, "n1", "out [n1] in [] a>n2"},
		"no live listener":        {time.Hour, map[string]time.Duration{"n3": 1}, nil, "", "out [n1 n2] in [] a>n3 c>n3"},
	} {
		r := newLeaseTracker()
		for n, at := range known {
			r.firstSeen[n] = at
		}
		if test.since > 0 {
			r.leadingSince = ago(test.since)
		}
		for n, d := range test.heard {
			r.renewedAt[n] = ago(d)
		}
		if test.quits != "" {
			r.recordResignation(test.quits)
		}
		view := *v
		view.Distribution.Out = test.out
		op := r.plan(&view, now, limit, limit/2)
		got := fmt.Sprintf("out %v in %v", op.Out, op.In)
		for _, a := range op.Assign {
			got += " " + a.Name + ">" + a.Node
		}
		if got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

// votersWithRoutes returns a state in which all the nodes need a lease.
func votersWithRoutes(ids ...string) *fsm.View {
	v := &fsm.View{Routes: fsm.Routes{Version: 1}}
	for _, id := range ids {
		v.Servers = append(v.Servers, fsm.Server{ID: id, Voter: true})
	}
	return v
}

// A leader grants itself a short lease, so its successor waits only that long. The wait is longer if the previous
// leader may still hold a regular lease from its time as a follower.
func TestFormerLeaderIsMarkedOutSooner(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const limit, own = 10 * time.Second, 5 * time.Second
		v := votersWithRoutes("n1", "n2", "n3")
		for name, test := range map[string]struct {
			leaders []string // the leaders before n1, for one second each
			heard   bool
			after   time.Duration
		}{
			"it led for long":    {[]string{"n2", "n2", "n2", "n2", "n2", "n2", ""}, false, own},
			"it led briefly":     {[]string{"n3", "n2", ""}, false, limit - 2*time.Second},
			"it was re-elected":  {[]string{"n2", "n2", "", "n2"}, false, limit - time.Second},
			"another led since":  {[]string{"n2", "n3", ""}, false, limit},
			"this one led since": {[]string{"n2", "n1", ""}, false, limit},
			"it renewed with n1": {[]string{"n2", "n2", ""}, true, limit},
		} {
			r, now := newLeaseTracker(), time.Now()
			for _, leader := range append(test.leaders, "n1") {
				now = now.Add(time.Second)
				r.observeLeader(leader, "n1", now)
				r.setLeading(leader == "n1", now)
			}
			if test.heard {
				r.recordRenewal("n2", now)
			}
			for _, d := range []time.Duration{0, test.after, test.after + 1} {
				if out := r.plan(v, now.Add(d), limit, own).Out; slices.Contains(out, "n2") != (d > test.after) {
					t.Errorf("%s: nodes out after %v = %v, want n2 only after %v", name, d, out, test.after)
				}
			}
		}
		g := newFakeNode(t)
		g.load(t, "mse|100|-1|a:1")
		m := serve(t, g)
		eventually(t, "the leader has a lease", m.lease.valid)
		if left := m.lease.left(); left > m.cfg.ownLease() {
			t.Errorf("the leader's lease = %v, want at most %v", left, m.cfg.ownLease())
		}
	})
}

func TestOnlyTheLeaderGrantsLeasesAndOnlyToMembers(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		m := serve(t, g)
		g.setQuorum(false)
		if _, err := m.handleRenew(context.Background(), "n1", nil); err == nil {
			t.Error("a follower granted a lease")
		}
		g.setQuorum(true)
		if _, err := m.handleRenew(context.Background(), "stranger", nil); err == nil {
			t.Error("a non-member was granted a lease")
		}
		if b, err := m.handleRenew(context.Background(), "n1", nil); err != nil || len(b) != 8 {
			t.Errorf("handleRenew = %v, %v, want an 8-byte index", b, err)
		}
	})
}

func TestLeasesCountFromTheStartOfATerm(t *testing.T) {
	const lease = time.Second
	v := votersWithRoutes("n2", "n3")
	r, now := newLeaseTracker(), time.Now()
	r.setLeading(true, now)
	r.enterTerm(1, now)
	r.plan(v, now, lease, lease)
	r.recordResignation("n3")

	now = now.Add(time.Minute) // another node was the leader meanwhile, unnoticed
	r.enterTerm(3, now)
	if out := r.plan(v, now.Add(lease), lease, lease).Out; len(out) != 0 {
		t.Errorf("%v are out while their leases may be valid", out)
	}
	if out := r.plan(v, now.Add(lease+1), lease, lease).Out; len(out) != 2 {
		t.Errorf("out after the leases have expired = %v, want n2 and n3", out)
	}
}

// slowLeader has won its election, but leads only once it has committed an entry. Nothing signals that moment.
type slowLeader struct {
	*fakeNode
	leadsAt time.Time
}

func (g slowLeader) IsLeader() bool { return time.Now().After(g.leadsAt) }

func TestLeaderWithSlowFirstCommitMarksDeadNodesOut(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeCluster(t, 2)
		g.load(t, "mse|100|-1|a:1")
		serve(t, slowLeader{g, time.Now().Add(time.Second)}, func(c *Config) { c.Lease = time.Second })
		time.Sleep(3 * time.Second)
		if out := g.View().Distribution.Out; !slices.Equal(out, []string{"n2"}) {
			t.Errorf("nodes out = %v, want n2", out)
		}
	})
}

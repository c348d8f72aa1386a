package manager

import (
	"slices"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/scripts/rmrapp"
)

func TestRunningAppsRevealTheNodeThatSentTheirTable(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		peer := []string{"[fd00::1]:7400"}
		g := newFakeNode(t)
		g.must(t, member("n1", map[string][]string{"peer": peer}))
		g.load(t, "mse|100|-1|a:1")
		m := serve(t, g)
		var apps []*rmrapp.App
		for range maxQueries + 1 {
			apps = append(apps, start(t, m.address))
		}
		tables := func() (n int) {
			time.Sleep(time.Second)
			for _, a := range apps {
				a.Pause(false)
				time.Sleep(time.Second)
				routed(t, a, 100, "a:1")
				n += len(a.History()) + int(a.Stats().Queries)
			}
			return n
		}
		before := tables()
		expect := func(when string, known, want []string, queries int) {
			t.Helper()
			got := m.cfg.tableOrigins(t.Context(), g.View(), known)
			after := tables()
			if !slices.Equal(got, want) || after-before != queries {
				t.Errorf("%s: got %v from %d queries, want %v from %d", when, got, after-before, want, queries)
			}
			before = after
		}
		expect("at a known address", peer, nil, maxQueries)
		expect("at a new address", nil, peer, maxQueries)
		for _, a := range apps[1:] {
			a.Pause(true)
		}
		expect("with one running app", nil, peer, 1)
		g.must(t, fsm.SetStandby{On: true})
		expect("in standby", nil, nil, 0)
		noFaults(t, apps...)
	})
}

func TestForeignTableIDsNameNoPeer(t *testing.T) {
	for _, id := range []string{"", "<id-missing>", "7.1.n1", "7.1.node_east", "7.1_!.n1"} {
		if peer := peerIn(id); peer != "" {
			t.Errorf("peerIn(%q) = %q, want none", id, peer)
		}
	}
}

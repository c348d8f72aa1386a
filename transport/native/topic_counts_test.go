package native

import (
	"maps"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/fsm"
	"floe/scripts/floetest/fakecluster"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/transport/delivery"
)

func TestCountsOfSomeTopicsAgreeWithThoseOfAll(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := &group{fakecluster.New(fsm.New(fsm.Config{}))}
		g.do(t, fsm.Init{ClusterID: "c", Instance: "IceStorm", Version: fsm.ProgramVersion})
		names := []string{"a", "b", "c"}
		for _, name := range names {
			g.do(t, fsm.CreateTopic{Name: name})
		}
		n := newNet(t, g).start("n1")
		subscribe := func() *Subscriber {
			s, err := n.Subscribe(t.Context(), names)
			if err != nil {
				t.Fatal(err)
			}
			return s
		}
		former, current := subscribe(), subscribe()
		defer current.Close()
		for _, name := range []string{"a", "b", "b", "c"} {
			publish(t, n, name, Message{})
		}
		former.Close()

		a, b, c := g.View().Graph.ID("a"), g.View().Graph.ID("b"), g.View().Graph.ID("c")
		all := n.ByTopic()
		if diff := cmp.Diff(all, n.ByTopic(a, b, c, 0)); diff != "" || all[b].Offered != 4 {
			t.Errorf("all by id, of %+v: %s", all, diff)
		}
		if diff := cmp.Diff(map[topics.ID]delivery.Counts{b: all[b]}, n.ByTopic(b)); diff != "" {
			t.Errorf("one by id: %s", diff)
		}
		if diff := cmp.Diff(map[topics.ID]uint64{a: 1, b: 2, c: 1}, n.Backlogs()); diff != "" {
			t.Errorf("backlogs: %s", diff)
		}

		offered := map[topics.ID]uint64{}
		for id, counts := range n.Counts() {
			offered[id] += counts.Offered
		}
		if !maps.Equal(offered, map[topics.ID]uint64{a: 2, b: 4, c: 2}) {
			t.Errorf("offered: %v", offered)
		}
	})
}

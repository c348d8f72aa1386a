package http

import (
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/fakecluster"
	"floe/transport/http/api"
)

func TestCopiesAreAwaitedOnlyOnTheStreamAndWithinTheWindow(t *testing.T) {
	g := fakecluster.New(fsm.New(fsm.Config{}))
	for _, op := range []fsm.Op{fsm.Init{ClusterID: "11111111-0000-0000-0000-000000000000", Instance: "IceStorm", Version: fsm.ProgramVersion},
		fsm.CreateTopic{Name: "A"}, fsm.CreateTopic{Name: "B"}, fsm.Link{From: "A", To: "B"}} {
		if _, err := g.Commit(op); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		pattern string
		between int
		marked  bool
	}{{"*", 0, true}, {"A", 0, false}, {"*", copyWindow, true}, {"*", 2 * copyWindow, false}} {
		m, graph := newCopyMarker(nil, []string{c.pattern}), g.View().Graph
		other, last := &api.Received{Topic: "X"}, &api.Received{Topic: "B"}
		m.mark(api.Event{Received: &api.Received{Topic: "A"}}, graph)
		for range c.between {
			m.mark(api.Event{Received: other}, graph)
		}
		if m.mark(api.Event{Received: last}, graph); (last.Via != nil) != c.marked || len(m.expected[0])+len(m.expected[1]) > 0 {
			t.Errorf("%+v: via %v, still expecting %v", c, last.Via, m.expected)
		}
	}
}

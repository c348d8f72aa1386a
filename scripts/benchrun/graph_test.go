package main

import "testing"

func TestDueEventsOfAGraphFollowFromTheCosts(t *testing.T) {
	for _, tt := range []struct {
		graph costGraph
		want  int
	}{
		{costGraph{width: 10, events: 10}, 55}, // a link of cost c carries c events of every ten
		{costGraph{width: 10, events: 4000}, 22_000},
		{costGraph{width: 3, events: 5}, 2 + 4 + 5}, // the events cost 1, 2, 3, 1 and 2
	} {
		for target := range tt.graph.width {
			if got := tt.graph.due(target); got != tt.want {
				t.Errorf("%+v: target %d is due %d events, want %d", tt.graph, target, got, tt.want)
			}
		}
	}
}

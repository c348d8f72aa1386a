package main

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/scripts/suite/history"
	"floe/transport/http/api"
)

func TestQueuesOfANodeIncludeEventsInFlightAndSavedBacklogs(t *testing.T) {
	for total, other := range map[uint64]int{20: 13, 0: 8} {
		s := api.Status{Node: "n2", Nodes: []api.NodeReport{{ID: "n1"}, {ID: "n2", Events: api.Counts{Queued: total},
			Queues: &api.Queues{Backlogs: []api.Backlog{{Kind: "subscriber", Topic: "A", Events: 1},
				{Kind: "subscriber", Topic: "A", Events: 2}, {Kind: "link", Topic: "A", Events: 4}, {Events: 8}}}}}}
		want := &history.Queues{Subscribers: map[string]int{"A": 3}, Links: map[string]int{"A": 4}, Other: other}
		if d := cmp.Diff(queuesOf(s), want); d != "" {
			t.Errorf("with a total of %d (-got +want):\n%s", total, d)
		}
		for _, s.Node = range []string{"n1", "n3"} {
			if q := queuesOf(s); q != nil {
				t.Errorf("%s reports no queues, but has %+v", s.Node, q)
			}
		}
	}
}

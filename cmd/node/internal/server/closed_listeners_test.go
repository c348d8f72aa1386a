package server

import (
	"slices"
	"testing"

	"floe/cluster/finding"
	"floe/fsm"
	"floe/scripts/floetest/fakecluster"
	"floe/topics"
)

func TestKnownClientsWithoutAListenerAreReported(t *testing.T) {
	member := func(id, listener string) fsm.Op {
		return fsm.SetMember{Member: fsm.Member{ID: id, Incarnation: 1, Addresses: map[string][]string{listener: {"h:1"}}}}
	}
	closed := member("n1", "http")
	app := fsm.RegisterApp{Name: "s:1", Control: []string{"10.0.0.5:2"}, Node: "n1"}
	subscriber := fsm.Subscribe{Topic: "A", Subscription: topics.Subscription{Identity: topics.Identity{Name: "s"}, Proxy: []byte{1}}}

	for name, c := range map[string]struct {
		ops  []fsm.Op
		want []finding.Code
	}{
		"no client":         {ops: []fsm.Op{closed}},
		"both":              {ops: []fsm.Op{closed, app, subscriber}, want: []finding.Code{finding.Routes, finding.Advice}},
		"rtg at one node":   {ops: []fsm.Op{closed, member("n2", "rtg"), app, subscriber}, want: []finding.Code{finding.Advice}},
		"Ice at one node":   {ops: []fsm.Op{closed, member("n2", "ice"), app, subscriber}, want: []finding.Code{finding.Routes}},
		"a dialed app":      {ops: []fsm.Op{closed, fsm.ChangeListeners{Add: []string{"10.0.0.6:2"}}}},
		"a queue group":     {ops: []fsm.Op{closed, fsm.SetGroup{Topic: "A", Name: "g"}}},
		"standby":           {ops: []fsm.Op{closed, app, subscriber, fsm.SetStandby{On: true}}},
		"before any member": {ops: []fsm.Op{app, subscriber}},
	} {
		cluster := fakecluster.New(fsm.New(fsm.Config{}))
		setUp := []fsm.Op{
			fsm.Init{ClusterID: "c", Instance: "IceStorm", Version: fsm.ProgramVersion},
			fsm.CreateTopic{Name: "A"}, fsm.SetPolicy{Policy: fsm.Policy{Pattern: "A", Durable: true}},
		}
		for _, op := range append(setUp, c.ops...) {
			if _, err := cluster.Propose(t.Context(), op, "test"); err != nil {
				t.Fatalf("%s: %T: %v", name, op, err)
			}
		}

		var got []finding.Code
		for _, f := range closedListeners(cluster.View()) {
			got = append(got, f.Code)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: codes = %v, want %v", name, got, c.want)
		}
	}
}

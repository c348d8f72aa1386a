package fsm_test

import (
	"testing"

	"floe/fsm"
	"floe/topics"
)

func TestOnlyChangesOfDurableTopicsAndOfLinksAffectDurableEvents(t *testing.T) {
	after := func(v *fsm.View, ops ...fsm.Op) *fsm.View {
		for _, op := range ops {
			next, _, err := v.Simulate(op)
			if err != nil {
				t.Fatal(err)
			}
			v = next
		}
		return v
	}
	subscribe := func(topic string) fsm.Op {
		return fsm.Subscribe{Topic: topic, Subscription: topics.Subscription{Identity: topics.Identity{Name: "s"}}}
	}
	far := &topics.Remote{Identity: topics.Identity{Name: "far"}, Proxy: []byte("p")}
	old := after(fsm.New(fsm.Config{}).View(), fsm.Init{ClusterID: "c", Instance: "IceStorm", Version: fsm.ProgramVersion},
		fsm.SetPolicy{Policy: fsm.Policy{Pattern: "durable", Durable: true}}, fsm.CreateTopic{Name: "durable"},
		fsm.CreateTopic{Name: "ordinary"}, fsm.CreateTopic{Name: "linked"}, fsm.Link{From: "linked", Remote: far})
	for _, c := range []struct {
		op   fsm.Op
		want bool
	}{
		{fsm.CreateTopic{Name: "new"}, false},
		{fsm.DestroyTopic{Name: "ordinary"}, false},
		{subscribe("ordinary"), false},
		{subscribe("durable"), true},
		{fsm.Batch{Ops: []fsm.Op{subscribe("durable"), fsm.CreateTopic{Name: "new"}}}, true},
		{fsm.Link{From: "ordinary", Remote: far}, true},
		{fsm.DestroyTopic{Name: "linked"}, true},
	} {
		if got := after(old, c.op).AffectsDurableEvents(old); got != c.want {
			t.Errorf("%#v: got %t", c.op, got)
		}
	}
}

package gossip

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/hashicorp/raft"

	"floe/cluster/internal/discovery"
	"floe/cluster/wake"
	"floe/fsm"
	"floe/scripts/floetest/virtual"
)

func FuzzParseMeta(f *testing.F) {
	f.Add([]byte(`{"c":"x","i":1,"a":"10.0.0.1:7400","s":1,"t":"member"}`))
	f.Add([]byte(`{"a":"nowhere"}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		if m, err := parseMeta(b); err == nil && discovery.CheckAddress(m.Address) != nil {
			t.Errorf("parseMeta(%q) accepted the invalid address %q", b, m.Address)
		}
	})
}

func TestGossipRefusesOtherClustersAndOldIncarnations(t *testing.T) {
	g := gossipWithMember(t, fsm.Member{ID: "n", Incarnation: 5})
	for _, test := range []struct {
		name string
		Meta Meta
		ok   bool
	}{
		{"ours", Meta{Cluster: "c", Incarnation: 5, Address: "h:1"}, true},
		{"newer", Meta{Cluster: "c", Incarnation: 6, Address: "h:1"}, true},
		{"other cluster", Meta{Cluster: "d", Incarnation: 5, Address: "h:1"}, false},
		{"removed incarnation", Meta{Cluster: "c", Incarnation: 4, Address: "h:1"}, false},
		{"no address", Meta{Cluster: "c", Incarnation: 5}, false},
	} {
		b, err := json.Marshal(test.Meta)
		if err != nil {
			t.Fatal(err)
		}
		if err := g.NotifyAlive(&memberlist.Node{Name: "n", Meta: b}); (err == nil) != test.ok {
			t.Errorf("%s: got %v", test.name, err)
		}
	}
	if err := g.NotifyAlive(&memberlist.Node{Name: "n", Meta: []byte("garbage")}); err == nil {
		t.Error("NotifyAlive accepted invalid metadata")
	}
}

func TestDeadNodesAreForgottenAfterMeetTime(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := &Gossip{cfg: Config{LivenessChanged: new(wake.Broadcast)}, since: time.Now(), alive: map[string]bool{"stays": true}}
		for _, id := range []string{"early", "late"} {
			g.NotifyLeave(&memberlist.Node{Name: id})
			if g.Alive(id) {
				t.Errorf("node %s counts as alive", id)
			}
			time.Sleep(MeetTime)
		}
		if len(g.alive) != 1 || !g.Alive("stays") {
			t.Errorf("known nodes: %v", g.alive)
		}
	})
}

// gossipWithMember returns the Gossip of a node named "self", whose state has one member.
func gossipWithMember(t *testing.T, m fsm.Member) *Gossip {
	data, err := fsm.Command{Op: fsm.SetMember{Member: m}}.Encode()
	if err != nil {
		t.Fatal(err)
	}
	state := fsm.New(fsm.Config{})
	state.Apply(&raft.Log{Index: 1, Data: data})
	return &Gossip{cfg: Config{ID: "self", Cluster: "c", Address: "self:1", State: state}}
}

func TestGossipNeverRefusesItsOwnNode(t *testing.T) {
	g := gossipWithMember(t, fsm.Member{ID: "self", Incarnation: 2})
	g.cfg.Self = func() Meta { return Meta{Cluster: "c", Incarnation: 1, Address: "self:1"} }
	if err := g.NotifyAlive(&memberlist.Node{Name: "self", Meta: g.NodeMeta(memberlist.MetaMaxSize)}); err != nil {
		t.Error(err)
	}
}

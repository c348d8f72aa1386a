package cluster

import (
	"testing"

	"github.com/hashicorp/memberlist"
	"github.com/hashicorp/raft"

	"floe/cluster/logstore"
	"floe/fsm"
)

func TestGossipNeverRefusesItsOwnNode(t *testing.T) {
	n := &Node{id: "self", state: fsm.New(fsm.Config{}), cfg: Config{Network: Network{Address: "127.0.0.1:7400"}}}
	n.identity.Store(&logstore.Identity{ClusterID: "c", Incarnation: "1"})
	successor, err := fsm.Command{Op: fsm.SetMember{Member: fsm.Member{ID: "self", Incarnation: 2}}}.Encode()
	if err != nil {
		t.Fatal(err)
	}
	n.state.Apply(&raft.Log{Index: 1, Data: successor})
	if m, _ := n.View().Member("self"); m.Incarnation != 2 {
		t.Fatalf("the successor is not recorded: %+v", m)
	}
	g := &gossip{n: n}
	if err := g.NotifyAlive(&memberlist.Node{Name: "self", Meta: g.NodeMeta(memberlist.MetaMaxSize)}); err != nil {
		t.Error(err)
	}
}

package fsm_test

import (
	"errors"
	"slices"
	"testing"

	"floe/fsm"
	"floe/topics"
)

func linkToCluster(name, id string, cost int32) fsm.Link {
	to := topics.Remote{Identity: topics.Identity{Name: "topic.b", Category: name}, Cluster: id, Topic: 7}
	return fsm.Link{From: "a", Remote: &to, Cost: cost, Replace: true}
}

// federatedNode has links to the cluster e under two names, to the cluster w, and to a local topic.
func federatedNode(t *testing.T) *node {
	n := nodeAt(fsm.Version6)
	n.must(t, fsm.CreateTopic{Name: "a"}, fsm.CreateTopic{Name: "local"})
	for _, p := range []fsm.Peer{{Name: "alias", ID: "e"}, {Name: "east", ID: "e"}, {Name: "west", ID: "w"}} {
		p.Addresses = []string{"name:1"}
		n.must(t, fsm.SetCluster{Cluster: p}, linkToCluster(p.Name, p.ID, 5))
	}
	n.must(t, fsm.Link{From: "a", To: "local"})
	return n
}

var replaceEast = fsm.ReplaceCluster{Cluster: fsm.Peer{Name: "east", ID: "e2"}, Topics: map[string]topics.ID{"b": 9}}

func TestSetGatewaysKeepsGivenAddressesAndHistory(t *testing.T) {
	n := federatedNode(t)
	before := n.View()
	n.must(t, fsm.SetGateways{ClusterID: "e", Gateways: []string{"g:1"}})
	v := restored(t, snapshotOf(t, n.State)).View()
	for i, p := range v.Clusters {
		if !slices.Equal(p.Addresses, []string{"name:1"}) || (len(p.Gateways) == 1) != (p.ID == "e") || before.Clusters[i].Gateways != nil {
			t.Errorf("cluster = %+v, and %+v in the earlier view", p, before.Clusters[i])
		}
	}
	if v.History.Len() != before.History.Len() {
		t.Error("the history has grown")
	}
}

func TestReplaceClusterKeepsSerialsAndCostsOfItsLinks(t *testing.T) {
	n := federatedNode(t)
	before := n.View()
	if r := n.op(replaceEast); r.Err() != nil || r.Count != 2 {
		t.Fatalf("result = %+v", r)
	}
	for i, want := range []topics.Remote{{Cluster: "e2", Topic: 9}, {Cluster: "e2", Topic: 9}, {Cluster: "w", Topic: 7}} {
		was, is, p := before.Graph.Topic("a").Links[i], n.View().Graph.Topic("a").Links[i], n.View().Clusters[i]
		if is.Serial != was.Serial || is.Cost != 5 || is.Remote.Cluster != want.Cluster || is.Remote.Topic != want.Topic {
			t.Errorf("link = %+v to %+v", is, is.Remote)
		}
		if p.ID != want.Cluster || p.Name != is.Remote.Identity.Category {
			t.Errorf("cluster = %+v", p)
		}
		if was.Remote.Topic != 7 || before.Clusters[i].ID == "e2" {
			t.Error("the earlier view has changed")
		}
	}
}

func TestReplaceClusterRefusesUnknownNameOwnIDAndUncoveredLink(t *testing.T) {
	n := federatedNode(t)
	for want, p := range map[error]fsm.Peer{
		fsm.ErrNoCluster: {Name: "north", ID: "e2"},
		fsm.ErrCluster:   {Name: "east", ID: n.View().ClusterID},
		fsm.ErrChanged:   {Name: "east", ID: "e2"},
	} {
		if err := n.op(fsm.ReplaceCluster{Cluster: p}).Err(); !errors.Is(err, want) || n.View().Clusters[1].ID != "e" {
			t.Errorf("%+v: error = %v, want %v and no change", p, err, want)
		}
	}
}

func TestRevertAcrossReplacementRestoresOnlyTheCost(t *testing.T) {
	n := federatedNode(t)
	index := n.index
	n.must(t, linkToCluster("east", "e", 6), replaceEast)
	op, err := n.View().RevertTo(index)
	if err != nil {
		t.Fatal(err)
	}
	n.must(t, op)
	if l := n.View().Graph.Topic("a").Links[1]; l.Cost != 5 || l.Remote.Cluster != "e2" {
		t.Errorf("link = %+v to %+v", l, l.Remote)
	}
}

func TestDropClusterRemovesOnlyThatCluster(t *testing.T) {
	n := federatedNode(t)
	n.must(t, fsm.SetCluster{Cluster: fsm.Peer{Name: "north", ID: "n"}}, fsm.DropCluster{Name: "north"})
	wantEqual(t, "clusters", len(n.View().Clusters), 3)
	refused := n.op(fsm.DropCluster{Name: "west"}).Refused
	wantEqual(t, "refusal", refused.Name+": "+refused.Detail, "west: topic a has a link there; unlink it first")
}

func TestSecondNameOfALinkedClusterCanBeDroppedFromVersion6(t *testing.T) {
	for _, c := range []struct {
		version  uint32
		second   fsm.Peer
		linkedAs string
		dropped  bool
	}{
		{fsm.Version6, fsm.Peer{Name: "b", ID: "e"}, "b", true}, {fsm.Version5, fsm.Peer{Name: "b", ID: "e"}, "b", false},
		{fsm.Version6, fsm.Peer{Name: "b", ID: "e"}, "a", false}, {fsm.Version6, fsm.Peer{Name: "b", ID: "other"}, "b", false},
	} {
		n, to := nodeAt(c.version), topics.Remote{Identity: topics.Identity{Name: "topic.X", Category: c.linkedAs}, Cluster: "e", Topic: 1}
		n.must(t, fsm.SetCluster{Cluster: fsm.Peer{Name: "a", ID: "e"}}, fsm.SetCluster{Cluster: c.second},
			fsm.CreateTopic{Name: "A"}, fsm.Link{From: "A", Remote: &to})
		if err := n.op(fsm.DropCluster{Name: "a"}).Err(); (err == nil) != c.dropped {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestServerNameStandsForTheClusterThatALinkLeadsTo(t *testing.T) {
	v := new(fsm.View)
	v.Clusters = []fsm.Peer{{Name: "IceStorm", ID: "N"}, {Name: "north", ID: "N"}, {Name: "south", ID: "S"}}
	for _, c := range []struct{ category, cluster, want string }{
		{category: "north", cluster: "N", want: "north"},
		{category: "IceStorm", cluster: "S", want: "south"},
		{category: "Plant", cluster: "S", want: "south"},
		{category: "IceStorm", want: "IceStorm"},
	} {
		if got := v.ServerName(&topics.Remote{Identity: topics.Identity{Category: c.category}, Cluster: c.cluster}); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

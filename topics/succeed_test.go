package topics_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/topics"
)

func TestSucceedingGivesNoNumberAnotherMeaning(t *testing.T) {
	subscriber := func(name string, proxy byte, serial uint64) topics.Subscription {
		return topics.Subscription{Identity: topics.Identity{Name: name}, Proxy: []byte{proxy}, Serial: serial}
	}
	graph := func(g *topics.Graph, err error) *topics.Graph {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return g
	}
	old := graph(topics.Restore("I", 6, []topics.Topic{
		{ID: 1, Name: "removed"}, {ID: 2, Name: "b"},
		{ID: 3, Name: "a", Links: []topics.Link{{To: 2, Serial: 4}},
			Subscriptions: []topics.Subscription{subscriber("moved", 1, 5), subscriber("same", 1, 6)}},
	}))
	backup := graph(topics.Restore("I", 9, []topics.Topic{
		{ID: 1, Name: "c"}, {ID: 3, Name: "b"}, {ID: 9, Name: "d"},
		{ID: 2, Name: "a", Links: []topics.Link{{To: 1, Serial: 4}, {To: 3, Serial: 8}},
			Subscriptions: []topics.Subscription{subscriber("moved", 2, 5), subscriber("same", 1, 7)}},
	}))
	got := graph(backup.Succeeding(old))
	want := &topics.Topic{ID: 3, Name: "a", Links: []topics.Link{{To: 2, Serial: 4}, {To: 10, Serial: 11}},
		Subscriptions: []topics.Subscription{subscriber("same", 1, 6), subscriber("moved", 2, 12)}}
	if diff := cmp.Diff(want, got.Topic("a")); diff != "" {
		t.Error(diff)
	}
	if a := backup.Topic("a"); a.Links[0].To != 1 || a.Subscriptions[0].Serial != 5 {
		t.Errorf("the backup has changed: %+v", a)
	}
	if got.ByID(1) != nil || got.ID("c") != 10 || got.ID("d") != 9 || got.Serial() != 12 {
		t.Errorf("id 1 = %v, c = %d, d = %d, counter = %d", got.ByID(1), got.ID("c"), got.ID("d"), got.Serial())
	}
}

func TestSucceedingKeepsTheBacklogOfARepairedLink(t *testing.T) {
	linked := func(cluster string, topic topics.ID) *topics.Graph {
		to := &topics.Remote{Identity: topics.Identity{Name: "topic.pay", Category: "west"}, Cluster: cluster, Topic: topic}
		g, err := topics.Restore("I", 2, []topics.Topic{{ID: 1, Name: "a", Links: []topics.Link{{Remote: to, Serial: 2}}}})
		if err != nil {
			t.Fatal(err)
		}
		return g
	}
	for cluster, want := range map[string]topics.ID{"W": 8, "successor": 3} {
		got, err := linked("W", 3).Succeeding(linked(cluster, 8))
		if err != nil {
			t.Fatal(err)
		}
		if l := got.Topic("a").Links[0]; l.Serial != 2 || l.Remote.Cluster != "W" || l.Remote.Topic != want {
			t.Errorf("repaired to %s: serial %d, target %+v", cluster, l.Serial, l.Remote)
		}
	}
}

func TestSucceedingGivesNoBacklogToALinkWithAnotherTarget(t *testing.T) {
	linked := func(to topics.Remote) *topics.Graph {
		g, err := topics.Restore("I", 2, []topics.Topic{{ID: 1, Name: "a", Links: []topics.Link{{Remote: &to, Serial: 2}}}})
		if err != nil {
			t.Fatal(err)
		}
		return g
	}
	pay, audit := topics.Identity{Name: "topic.pay"}, topics.Identity{Name: "topic.audit"}
	for difference, to := range map[string][2]topics.Remote{
		"identity": {{Identity: pay, Cluster: "W", Topic: 3}, {Identity: audit, Cluster: "W", Topic: 3}},
		"proxy":    {{Identity: pay, Proxy: []byte{1}}, {Identity: pay, Proxy: []byte{2}}},
	} {
		got, err := linked(to[0]).Succeeding(linked(to[1]))
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff([]topics.Link{{Remote: &to[0], Serial: 3}}, got.Topic("a").Links); diff != "" {
			t.Errorf("another %s: %s", difference, diff)
		}
	}
}

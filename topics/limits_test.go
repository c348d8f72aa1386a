package topics_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"floe/topics"
)

// full returns a graph with MaxTopics topics. The first topic has MaxFanout links, and the second has MaxFanout
// subscriptions.
func full(t *testing.T) *topics.Graph {
	t.Helper()
	all := make([]topics.Topic, topics.MaxTopics)
	for i := range all {
		all[i] = topics.Topic{ID: topics.ID(i + 1), Name: fmt.Sprintf("t%06d", i)}
	}
	serial := uint64(len(all))
	for i := range topics.MaxFanout {
		serial += 2
		all[0].Links = append(all[0].Links, topics.Link{To: all[i+1].ID, Serial: serial - 1})
		all[1].Subscriptions = append(all[1].Subscriptions, topics.Subscription{Identity: topics.Identity{Name: fmt.Sprint("s", i)}, Serial: serial})
	}
	g, err := topics.Restore("IceStorm", serial, all)
	if err != nil {
		t.Fatal(err)
	}
	return g
}

// A full graph refuses an addition, and accepts it once something has been removed.
func TestGraphEnforcesLimits(t *testing.T) {
	g := full(t)
	create := func(g *topics.Graph) (*topics.Graph, error) {
		next, _, err := g.Create("one more")
		return next, err
	}
	link := func(g *topics.Graph) (*topics.Graph, error) {
		next, _, err := g.Link("t000000", "t050000", 0, false)
		return next, err
	}
	subscribe := func(g *topics.Graph) (*topics.Graph, error) {
		next, _, err := g.Subscribe("t000001", topics.Subscription{Identity: topics.Identity{Name: "one more"}})
		return next, err
	}
	for name, c := range map[string]struct {
		add, remove func(*topics.Graph) (*topics.Graph, error)
		text        string
	}{
		"topics": {create, func(g *topics.Graph) (*topics.Graph, error) { return g.Destroy("t099999") }, "100000"},
		"links": {link, func(g *topics.Graph) (*topics.Graph, error) {
			return g.Unlink("t000000", topics.Identity{Name: "topic.t000007", Category: "IceStorm"})
		}, "10000"},
		"subscriptions": {subscribe, func(g *topics.Graph) (*topics.Graph, error) {
			next, _, err := g.Unsubscribe("t000001", topics.Identity{Name: "s7"}, 0)
			return next, err
		}, "10000"},
	} {
		next, err := c.add(g)
		if !errors.Is(err, topics.ErrLimit) || !strings.Contains(err.Error(), c.text) || next != g {
			t.Errorf("%s: error at the limit = %v, want ErrLimit mentioning %s and an unchanged graph", name, err, c.text)
		}
		reduced, err := c.remove(g)
		if err != nil || reduced == g {
			t.Fatalf("%s: removal = %v, want no error and a new graph", name, err)
		}
		if again, err := c.add(reduced); err != nil || again == reduced {
			t.Errorf("%s: error below the limit = %v, want nil", name, err)
		}
	}
	if _, _, err := g.Link("t000002", "t050000", 0, false); err != nil {
		t.Errorf("link from a topic below the limit: error = %v, want nil", err)
	}
	if _, _, err := g.Link("t000000", "t000007", 3, true); err != nil {
		t.Errorf("replacing a cost at the limit: error = %v, want nil", err)
	}
}

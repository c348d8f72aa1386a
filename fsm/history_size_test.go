package fsm

import (
	"slices"
	"strings"
	"testing"

	"floe/routing"
	"floe/topics"
)

// Replicas of all releases must truncate and evict the same changes, so these sizes cannot change.
func TestChangeSizesMatchReleasedVersions(t *testing.T) {
	id, records := topics.Identity{Name: "n", Category: "c"}, []RouteRecord{{Groups: [][]string{{"a:1"}}}}
	for want, c := range map[int]Change{
		152: {From: "f", Name: "n", Servers: []ServerChange{{}}},
		141: {Topics: []TopicChange{{Name: "a"}}},
		316: {Links: []LinkChange{{From: "a", To: "b", Was: new(topics.Link), Is: &topics.Link{Remote: &topics.Remote{Identity: id, Proxy: []byte{1}, Cluster: "e"}}}}},
		259: {Subscriptions: []SubscriptionChange{{Topic: "a", Identity: id, Was: &topics.Subscription{Proxy: []byte{1}, Owner: "o", QoS: []topics.Setting{{Key: "k", Value: "v"}}}}}},
		428: {Routes: []RouteChange{{Was: records, Is: records}}},
		153: {MEIDs: []MEIDChange{{MEID: "g", Was: "a", Is: "b"}}},
	} {
		if got := c.size(); got != want {
			t.Errorf("size of %+v = %d, want %d", c, got, want)
		}
	}
}

func TestHistoryHoldsExactly8MiB(t *testing.T) {
	var h History
	name := strings.Repeat("x", 1<<20-100)
	for i := range uint64(10) {
		h = h.with(&Change{Index: i + 1, Name: name, Cut: i == 2})
	}
	if h.Len() != 8 || h.Floor() != 2 || h.Last() != 3 {
		t.Errorf("length = %d, floor = %d, last change of content = %d; want 8, 2 and 3", h.Len(), h.Floor(), h.Last())
	}
}

func TestChangeIsCutAtTheFirstDetailThatDoesNotFit(t *testing.T) {
	after, changes, err := routing.State{}.Apply(RouteUpdate([]RouteBlock{
		{routing.TableDelta, RouteRecords{{Verb: routing.Route, Groups: [][]string{{"a:1"}}}}},
		{routing.MapUpdate, RouteRecords{ownerRecord("a:1", "g")}},
	}))
	if err != nil {
		t.Fatal(err)
	}
	const route, meid, topic = 194, 54, 40
	for _, test := range []struct{ budget, touched, details int }{
		{route - 1, 1, 0}, {route + meid - 1, 1, 1}, {route + meid, 1, 2}, {route + meid + topic, 1, 3},
		{maxChange, 20_970, 3}, {maxChange, 20_971, 0},
	} {
		c := new(Change)
		e := effect{change: c, budget: test.budget}
		changes.MEIDs = slices.Repeat([]string{"g"}, test.touched)
		e.routes(routing.State{}, after, changes, false)
		e.addTopic(TopicChange{})
		if got := len(c.Routes) + len(c.MEIDs) + len(c.Topics); got != test.details || c.Cut != (got < 3) {
			t.Errorf("%+v: %d details, cut = %v", test, got, c.Cut)
		}
	}
}

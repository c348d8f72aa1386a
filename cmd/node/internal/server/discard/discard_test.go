package discard

import (
	"context"
	"errors"
	"reflect"
	"testing"

	"floe/cluster"
	"floe/fsm"
	"floe/topics"
	"floe/transport/http/api"
)

// peers is a cluster in which all nodes have the same backlogs, and "down" does not respond.
type peers struct {
	policies []fsm.Policy
	handlers map[string]cluster.Handler
}

func (*peers) ID() string        { return "self" }
func (*peers) Alive(string) bool { return true }
func (p *peers) View() *fsm.View { return &fsm.View{Policies: p.policies} }

func (p *peers) Handle(method string, h cluster.Handler) {
	if p.handlers == nil {
		p.handlers = map[string]cluster.Handler{}
	}
	p.handlers[method] = h
}

func (p *peers) Call(ctx context.Context, node, method string, body []byte) ([]byte, error) {
	if node == "down" {
		return nil, errors.New("down")
	}
	return p.handlers[method](ctx, "self", body)
}

func TestCounterSumsAllNodesAndNamesThoseThatItMissed(t *testing.T) {
	topic := &topics.Topic{
		Name: "A", Subscriptions: []topics.Subscription{{Serial: 1, Identity: topics.Identity{Name: "s"}}, {Serial: 2}},
		Links: []topics.Link{{Serial: 3, Remote: &topics.Remote{Identity: topics.Identity{Name: "l"}}}, {Serial: 4}},
	}
	some := func(events int, uncounted ...string) *api.Discarded {
		return &api.Discarded{Topic: "A", Events: events, Uncounted: uncounted}
	}
	for _, c := range []struct {
		other  string
		serial uint64
		had    bool
		want   *api.Discarded
	}{
		{"up", 0, false, some(22)}, {"up", 1, false, some(2)}, {"up", 3, false, some(20)}, {"up", 2, true, nil},
		{"down", 1, false, some(1, "down")}, {"down", 2, false, nil}, {"down", 2, true, some(0, "down")},
		{"down", 4, true, nil},
	} {
		counter := &Counter{
			Peers: &peers{}, Others: func() []string { return []string{c.other} },
			HadBacklog: func(string) bool { return c.had },
			Local:      func(_ topics.ID, serial uint64) int { return map[uint64]int{0: 11, 1: 1, 3: 10}[serial] },
		}
		counter.Serve()
		if got := counter.Queued(t.Context(), topic, c.serial); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%+v: got %v, want %v", c, got, c.want)
		}
	}
}

func TestCounterNamesASilentNodeOfADurableTopicWithoutAKnownBacklog(t *testing.T) {
	topic := &topics.Topic{Name: "A", Subscriptions: []topics.Subscription{{Serial: 1}}}
	for other, want := range map[string]*api.Discarded{"up": nil, "down": {Topic: "A", Uncounted: []string{"down"}}} {
		counter := &Counter{
			Peers:      &peers{policies: []fsm.Policy{{Pattern: "A", Durable: true}}},
			Others:     func() []string { return []string{other} },
			HadBacklog: func(string) bool { return false },
			Local:      func(topics.ID, uint64) int { return 0 },
		}
		counter.Serve()
		if got := counter.Queued(t.Context(), topic, 0); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %v, want %v", other, got, want)
		}
	}
}

func TestOutlastingListsTheTopicsOfTheNodesThatRespond(t *testing.T) {
	counter := &Counter{
		Peers:           &peers{},
		Others:          func() []string { return []string{"up", "down"} },
		LocalOutlasting: func() map[uint64]topics.ID { return map[uint64]topics.ID{8: 3, 9: 5} },
	}
	counter.Serve()
	if receivers, complete := counter.OutlastingReceivers(t.Context()); len(receivers) != 2 || complete {
		t.Errorf("got %v, and complete = %t although a node is down", receivers, complete)
	}
	if got := counter.Outlasting(t.Context()); !reflect.DeepEqual(got, map[topics.ID]bool{3: true, 5: true}) {
		t.Errorf("got %v", got)
	}
}

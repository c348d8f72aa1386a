package discard

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster"
	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/http/api"
)

func TestCauseNamesTheChangeThatRemovedTheReceiver(t *testing.T) {
	sub := func(name string, made bool) []fsm.SubscriptionChange {
		return []fsm.SubscriptionChange{{Topic: "A", Identity: topics.Identity{Category: "c", Name: name}, Made: made}}
	}
	r := removalsIn([]*fsm.Change{
		{Kind: fsm.KindUnsubscribe, Subscriptions: sub("left", false)},
		{Kind: fsm.KindReap, Subscriptions: sub("dead", false)},
		{Kind: fsm.KindSubscribe, Subscriptions: sub("dead", true)},
		{Kind: fsm.KindLink, Links: []fsm.LinkChange{{Is: &topics.Link{Serial: 4}}}},
		{Kind: fsm.KindUnlink, Links: []fsm.LinkChange{{Was: &topics.Link{Serial: 4}}}},
		{Kind: fsm.KindBatch, Topics: []fsm.TopicChange{{ID: 2}, {ID: 3, Made: true}}},
	})
	gone := delivery.ErrReceiverGone
	for want, d := range map[string]delivery.Discard{
		"the subscription was removed (unsubscribe)": {Topic: "A", Receiver: "c/left", Cause: gone},
		"the subscription was removed":               {Topic: "B", Receiver: "c/left", Cause: gone},
		"it was removed as dead":                     {Topic: "A", Receiver: "c/dead", Cause: gone},
		"it was removed after a failure: timeout":    {Topic: "A", Receiver: "c/dead", Cause: errors.New("timeout")},
		"the link was removed (unlink)":              {Link: true, Serial: 4, Cause: gone},
		"the topic was destroyed (apply)":            {TopicID: 2, Cause: delivery.ErrTopicGone},
		"the topic was destroyed":                    {TopicID: 3, Cause: delivery.ErrTopicGone},
		"this node now belongs to another cluster":   {Cause: delivery.ErrOtherCluster},
	} {
		if got, requested := r.cause(d); got != want || requested == strings.HasPrefix(want, "it was") {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	r = removalsIn([]*fsm.Change{{Kind: fsm.KindCommitRestore}, {Kind: fsm.KindLink}})
	if got, _ := r.cause(delivery.Discard{Cause: gone}); got != "a backup without it was restored" {
		t.Error(got)
	}
}

func TestJournalLogsEveryBacklogAndListsTheLargestForAWhile(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		var log strings.Builder
		j := NewJournal(func() *fsm.View { return &fsm.View{} }, hclog.New(&hclog.LoggerOptions{Output: &log}))
		go j.Run(t.Context())
		j.Add(delivery.Discard{Topic: "A", Receiver: "s1", Events: 100, Cause: delivery.ErrTopicGone})
		j.Add(delivery.Discard{Topic: "A", Receiver: "s2", Events: 200, Cause: delivery.ErrTopicGone})
		j.Add(delivery.Discard{Topic: "A", Receiver: "l", Link: true, Events: 50, Cause: delivery.ErrReceiverGone})
		for i := range maxShown {
			j.Add(delivery.Discard{Topic: fmt.Sprint(i), Events: 2, Cause: delivery.ErrTopicGone})
		}
		time.Sleep(shownFor)
		virtual.Wait()
		if n := strings.Count(log.String(), "[WARN]  backlog discarded"); n != maxShown+3 {
			t.Errorf("%d warnings in the log:\n%s", n, &log)
		}
		got := j.Warnings("n1")
		for _, want := range []string{
			`node n1 discarded 300 queued events for subscriber "s1" and others of topic "A" at 2000-01-01T00:00:00Z: the topic was destroyed`,
			`50 queued events for link "l" of topic "A"`, "4 queued events of other backlogs",
		} {
			if len(got) != maxShown+1 || !strings.Contains(strings.Join(got, "\n"), want) {
				t.Errorf("want %q in %q", want, got)
			}
		}
		if time.Sleep(time.Second); j.Warnings("n1") != nil {
			t.Error("the warnings do not expire")
		}
	})
}

// peers is a cluster in which all nodes have the same backlogs, and "down" does not respond.
type peers struct {
	version  uint32
	policies []fsm.Policy
	handler  cluster.Handler
}

func (*peers) ID() string                           { return "self" }
func (*peers) Alive(string) bool                    { return true }
func (p *peers) View() *fsm.View                    { return &fsm.View{Version: p.version, Policies: p.policies} }
func (p *peers) Handle(_ string, h cluster.Handler) { p.handler = h }

func (p *peers) Call(ctx context.Context, node, _ string, body []byte) ([]byte, error) {
	if node == "down" {
		return nil, errors.New("down")
	}
	return p.handler(ctx, "self", body)
}

func TestCounterSumsAllNodesAndNamesThoseThatItMissed(t *testing.T) {
	topic := &topics.Topic{
		Name: "A", Subscriptions: []topics.Subscription{{Serial: 1, Identity: topics.Identity{Name: "s"}}, {Serial: 2}},
		Links: []topics.Link{{Serial: 3, Remote: &topics.Remote{Identity: topics.Identity{Name: "l"}}}, {Serial: 4}},
	}
	listed := []api.Backlog{
		{Kind: "subscriber", Topic: "A", Receiver: "s", Events: 100}, {Kind: "link", Topic: "A", Receiver: "l", Events: 1000},
		{Kind: "subscriber", Topic: "B", Receiver: "s", Events: 7}, {Kind: "stream", Topic: "A", Receiver: "s", Events: 7},
	}
	some := func(events int, uncounted ...string) *api.Discarded {
		return &api.Discarded{Topic: "A", Events: events, Uncounted: uncounted}
	}
	for _, c := range []struct {
		version uint32
		other   string
		serial  uint64
		had     bool
		want    *api.Discarded
	}{
		{6, "up", 0, false, some(22)}, {6, "up", 1, false, some(2)}, {6, "up", 3, false, some(20)}, {6, "up", 2, true, nil},
		{6, "down", 1, false, some(1, "down")}, {6, "down", 2, false, nil}, {6, "down", 2, true, some(0, "down")},
		{6, "down", 4, true, nil},
		{5, "up", 0, false, some(1111)}, {5, "up", 1, false, some(101)}, {5, "busy", 2, false, some(0, "busy")},
	} {
		counter := &Counter{
			Peers: &peers{version: c.version}, Others: func() []string { return []string{c.other} },
			HadBacklog: func(string) bool { return c.had },
			Local:      func(_ topics.ID, serial uint64) int { return map[uint64]int{0: 11, 1: 1, 3: 10}[serial] },
			Listed: func(_ context.Context, nodes []string) map[string]*api.Queues {
				queues := map[string]*api.Queues{}
				for _, node := range nodes {
					queues[node] = &api.Queues{Backlogs: listed, More: strings.Count(node, "busy")}
				}
				return queues
			},
		}
		counter.Serve()
		if got := counter.Queued(t.Context(), topic, c.serial); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%+v: got %v, want %v", c, got, c.want)
		}
	}
}

func TestOnlyADurableBacklogThatFloeGaveUpIsAProblem(t *testing.T) {
	j := NewJournal(func() *fsm.View { return &fsm.View{} }, hclog.NewNullLogger())
	j.Add(delivery.Discard{Topic: "harmed", Events: 1, Cause: errors.New("timeout"), Durable: true})
	j.Add(delivery.Discard{Topic: "ordinary", Events: 1, Cause: errors.New("timeout")})
	j.Add(delivery.Discard{Topic: "destroyed", Events: 1, Cause: delivery.ErrTopicGone, Durable: true})
	if p, w := j.Problems("n1"), j.Warnings("n1"); len(p) != 1 || !strings.Contains(p[0], "harmed") || len(w) != 2 {
		t.Errorf("problems %q, warnings %q", p, w)
	}
}

func TestCounterNamesASilentNodeOfADurableTopicWithoutAKnownBacklog(t *testing.T) {
	topic := &topics.Topic{Name: "A", Subscriptions: []topics.Subscription{{Serial: 1}}}
	for other, want := range map[string]*api.Discarded{"up": nil, "down": {Topic: "A", Uncounted: []string{"down"}}} {
		counter := &Counter{
			Peers:      &peers{version: 6, policies: []fsm.Policy{{Pattern: "A", Durable: true}}},
			Others:     func() []string { return []string{other} },
			HadBacklog: func(string) bool { return false },
			Local:      func(topics.ID, uint64) int { return 0 },
			Listed:     func(context.Context, []string) map[string]*api.Queues { return nil },
		}
		counter.Serve()
		if got := counter.Queued(t.Context(), topic, 0); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %v, want %v", other, got, want)
		}
	}
}

package top_test

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"floe/fsm"
	"floe/scripts/floetest/apitest"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/topics/access"
	"floe/transport/delivery"
	"floe/transport/http/api"
	"floe/transport/http/top"
	"floe/transport/native"
)

// stalled is an Opener and a Sender that never takes an event.
type stalled struct{}

func (stalled) Subscriber(*delivery.Receiver, *topics.Topic, *topics.Subscription) delivery.Sender {
	return stalled{}
}
func (stalled) Link(*delivery.Receiver, *topics.Topic, *topics.Link) delivery.Sender {
	return stalled{}
}
func (stalled) HandoverNote(string) []byte { return nil }
func (stalled) Ready(*delivery.Burst)      {}
func (stalled) Urge()                      {}
func (stalled) Close()                     {}

type node struct {
	hub     *delivery.Hub
	streams *native.Native
	answers int // if positive, it responds only so many times
	asked   int
}

// cluster implements top.Nodes. Its nodes share one state, and pass no events to each other.
type cluster struct {
	*apitest.Group
	t     testing.TB
	nodes map[string]*node
}

// newCluster has the topics t0, t1 and so on.
func newCluster(t testing.TB, count int, ids ...string) *cluster {
	c := &cluster{Group: apitest.NewGroup(), t: t, nodes: map[string]*node{}}
	for _, name := range numbered(count) {
		c.Must(fsm.CreateTopic{Name: name})
	}
	for _, id := range ids {
		hub := delivery.New(delivery.Config{Cluster: c.Group, Opener: stalled{}})
		n := &node{hub: hub, streams: native.New(native.Config{Cluster: c.Group, Hub: hub})}
		hub.Tap(n.streams)
		c.nodes[id] = n

		stopped := make(chan error)
		go func() { stopped <- hub.Run(t.Context()) }()
		t.Cleanup(func() { <-stopped })
	}
	return c
}

func numbered(count int) (names []string) {
	for i := range count {
		names = append(names, fmt.Sprint("t", i))
	}
	return names
}

func (c *cluster) IDs() []string { return slices.Collect(maps.Keys(c.nodes)) }

func (c *cluster) Reports(_ context.Context, queries map[string]top.Query) map[string]top.Report {
	reports := map[string]top.Report{}
	for id, q := range queries {
		n := c.nodes[id]
		n.asked++
		if n.answers > 0 && n.asked > n.answers {
			continue
		}
		reports[id] = top.Source{View: c.View(), Hub: n.hub, Streams: n.streams}.Report(q)
	}
	return reports
}

func (c *cluster) publish(node string, events int, names ...string) {
	for _, name := range names {
		for range events {
			if err := c.nodes[node].streams.Publish(c.t.Context(), name, native.Message{}); err != nil {
				c.t.Fatal(err)
			}
		}
	}
}

// subscribe adds a connection-scoped subscriber that reads nothing.
func (c *cluster) subscribe(node string, names ...string) *native.Subscriber {
	s, err := c.nodes[node].streams.Subscribe(c.t.Context(), names)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(s.Close)
	return s
}

// top returns the response, and its topics by name.
func (c *cluster) top(p *access.Permissions, named ...string) (api.Top, map[string]api.TopicTraffic) {
	out, byName := top.Collect(c.t.Context(), c, p, top.Query{Named: named}), map[string]api.TopicTraffic{}
	for _, t := range out.Topics {
		byName[t.Name] = t
	}
	return out, byName
}

func check(t *testing.T, what string, got, want any) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

const (
	many  = 2500
	pause = 11 * time.Second
)

func TestIdleTopicsWithLargeTotalsDoNotPushOutABusyOne(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := newCluster(t, many, "n1")
		c.Must(fsm.CreateTopic{Name: "slow"}, fsm.CreateTopic{Name: "busy"}, fsm.CreateTopic{Name: "target"}, fsm.Link{From: "busy", To: "target"})
		c.publish("n1", 5, numbered(many)...)
		time.Sleep(pause)
		c.publish("n1", 1, "slow")
		time.Sleep(pause)
		c.publish("n1", 2, "busy")

		out, got := c.top(nil)
		check(t, "busy", got["busy"], api.TopicTraffic{Name: "busy", Published: 2, Recent: 2, Links: []api.LinkTraffic{{To: "target", Forwarded: 2}}})
		check(t, "its target", got["target"], api.TopicTraffic{Name: "target", Linked: 2, Recent: 2})
		check(t, "the one that was used last", got["slow"], api.TopicTraffic{Name: "slow", Published: 1})
		check(t, "listed", len(got), api.TopLimit)
		check(t, "truncated", out.Truncated, true)
		check(t, "published", out.Published, uint64(5*many+3))
		for _, name := range numbered(api.TopLimit - 3) {
			check(t, "among equals, the older topic "+name, got[name].Published, uint64(5))
		}
	})
}

func TestMoreBusyTopicsThanTheLimitAreRankedByTheirRecentEvents(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := newCluster(t, many, "n1")
		names := numbered(many)
		busiest := names[many-api.TopLimit:]
		c.publish("n1", 1, slices.Concat(names, busiest)...)
		_, got := c.top(nil)
		check(t, "listed", slices.Sorted(maps.Keys(got)), slices.Sorted(slices.Values(busiest)))
	})
}

func TestATruncatedListHasFewTopicsThatAreIdleForLong(t *testing.T) {
	for _, row := range []struct{ used, recently, want int }{
		{used: many, recently: 3, want: 100}, {used: many, recently: 300, want: 300}, {used: 500, recently: 3, want: 500},
	} {
		virtual.Test(t, func(t *testing.T) {
			c := newCluster(t, row.used, "n1")
			c.publish("n1", 1, numbered(row.used)...)
			time.Sleep(time.Minute)
			c.publish("n1", 1, numbered(row.recently)...)
			time.Sleep(pause)
			_, got := c.top(nil)
			check(t, "listed", len(got), row.want)
		})
	}
}

func TestTheListIsCompleteUpToTheLimit(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := newCluster(t, api.TopLimit+1, "n1", "n2")
		names := numbered(api.TopLimit + 1)
		c.publish("n1", 1, names[1:]...)
		c.publish("n2", 1, names[0])
		out, got := c.top(nil)
		check(t, "listed", len(got), len(names))
		check(t, "truncated", out.Truncated, false)
		check(t, "requests", c.nodes["n1"].asked, 1)
	})
}

func TestNamedTopicsAndBacklogsAreListedBesideTheBusiest(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := newCluster(t, many, "n1")
		for _, name := range []string{"named", "unused", "ice", "stream", "quiet"} {
			c.Must(fsm.CreateTopic{Name: name})
		}
		c.Must(apitest.SubscribeOp("ice", "s", ""))
		c.subscribe("n1", "stream")
		c.publish("n1", 1, "named", "ice", "stream", "quiet")
		time.Sleep(pause)
		c.publish("n1", 1, numbered(many)...)

		_, got := c.top(nil, "named", "unused", "missing", "t0", "named")
		check(t, "listed", len(got), api.TopLimit+4)
		for _, want := range []api.TopicTraffic{
			{Name: "named", Published: 1}, {Name: "unused"}, {Name: "t0", Published: 1, Recent: 1},
			{Name: "ice", Published: 1, Offered: 1, Queued: 1}, {Name: "stream", Published: 1, Offered: 1, Queued: 1},
		} {
			check(t, want.Name, got[want.Name], want)
		}
	})
}

func TestOnlyTheLargestBacklogsAreListed(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := newCluster(t, many, "n1")
		names := numbered(many)
		for _, name := range names {
			c.Must(apitest.SubscribeOp(name, "s", ""))
		}
		c.publish("n1", 5, names[many-1])
		time.Sleep(pause)
		c.publish("n1", 1, names[:many-1]...)
		out, got := c.top(nil)
		check(t, "listed", len(got), 2*api.TopLimit)
		check(t, "the largest", got[names[many-1]].Queued, uint64(5))
		check(t, "total", out.Events.Queued, uint64(many+4))
	})
}

// The sum must not jump when a node begins or ceases to rank a topic among its own busiest.
func TestATopicHasTheCountersOfNodesThatDoNotListIt(t *testing.T) {
	for name, row := range map[string]struct {
		answers int
		want    api.TopicTraffic
	}{
		"responds":        {want: api.TopicTraffic{Name: "z", Published: 10, Recent: 3}},
		"stops answering": {answers: 1, want: api.TopicTraffic{Name: "z", Published: 3, Recent: 3, Partial: true}},
	} {
		t.Run(name, func(t *testing.T) {
			virtual.Test(t, func(t *testing.T) {
				c := newCluster(t, many, "n1", "n2")
				c.nodes["n2"].answers = row.answers
				c.Must(fsm.CreateTopic{Name: "z"})
				c.publish("n2", 7, "z")
				time.Sleep(pause)
				c.publish("n2", 1, numbered(many)...)
				c.publish("n1", 3, "z")

				out, got := c.top(nil)
				check(t, "z", got["z"], row.want)
				check(t, "t0", got["t0"], api.TopicTraffic{Name: "t0", Published: 1, Recent: 1})
				check(t, "listed", len(got), api.TopLimit)
				check(t, "truncated", out.Truncated, true)
				check(t, "requests to the complete node", c.nodes["n1"].asked, 1)
			})
		})
	}
}

func TestALinkIsListedOnlyWithTheCountersOfAllNodes(t *testing.T) {
	const links = api.TopLimit - 2
	for _, order := range [][]string{{"n1", "n2"}, {"n2", "n1"}} {
		virtual.Test(t, func(t *testing.T) {
			c := newCluster(t, links, order...)
			c.Must(fsm.CreateTopic{Name: "wide"}, fsm.CreateTopic{Name: "next"})
			for _, name := range numbered(links) {
				c.Must(fsm.Link{From: "wide", To: name})
			}
			for _, name := range numbered(3) {
				c.Must(fsm.Link{From: "next", To: name})
			}
			c.publish(order[0], 2, "wide")
			c.publish(order[0], 1, "next")
			c.publish(order[1], 1, "next")

			want := []api.LinkTraffic{{To: "t0", Forwarded: 2}, {To: "t1", Forwarded: 2}, {To: "t2", Forwarded: 2}}
			_, got := c.top(nil)
			check(t, "cut links", got["next"].Links, want[:2])
			check(t, "more", []bool{got["wide"].MoreLinks, got["next"].MoreLinks}, []bool{false, true})

			_, got = c.top(nil, "next")
			check(t, "links of a named topic", got["next"].Links, want)
			check(t, "more of a named topic", got["next"].MoreLinks, false)
		})
	}
}

func TestAGrantSeesOnlyItsTopicsAndLinks(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, "n1")
		c.Must(fsm.CreateTopic{Name: "a"}, fsm.CreateTopic{Name: "west/local"}, fsm.Link{From: "a", To: "a"},
			fsm.Link{From: "a", To: "t0"}, fsm.Link{From: "a", To: "west/local"})
		for _, name := range []string{"west", "east"} {
			peer := fsm.Peer{Name: name, ID: name + "-id", Addresses: []string{name + ":7400"}}
			target := topics.Remote{Identity: topics.Identity{Name: "topic.x", Category: name}, Cluster: peer.ID, Topic: 7}
			c.Must(fsm.SetCluster{Cluster: peer}, fsm.Link{From: "a", Remote: &target})
		}
		c.subscribe("n1", "a")
		c.subscribe("n1", "t0")
		c.publish("n1", 1, "a", "t0")

		got, _ := c.top(access.Grant{Who: "token:a", Subscribe: []string{"a", "west/>"}}.Permissions(), "t0")
		check(t, "response", got, api.Top{Nodes: []string{"n1"}, Missing: []string{}, Endpoints: []api.EndpointTraffic{}, Routes: []api.RouteTraffic{},
			CountsLinked: true, Published: 1, Events: api.Counts{Offered: 4, Queued: 4},
			Topics: []api.TopicTraffic{{Name: "a", Published: 1, Linked: 1, Offered: 4, Queued: 4, Recent: 2,
				Links: []api.LinkTraffic{{To: "a", Forwarded: 1}, {To: "west/x", Remote: "floe west", Forwarded: 1}}}}})
	})
}

func TestReportTellsANodeOfTheLastReleaseThatItFollowsTheQuery(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		reports := newCluster(t, 1, "n1").Reports(t.Context(), map[string]top.Query{"n1": {}})
		check(t, "CountsLinked", reports["n1"].CountsLinked, true)
	})
}

func TestHiddenTopicsDoNotPushOutThoseOfAGrant(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := newCluster(t, many, "n1")
		c.Must(fsm.CreateTopic{Name: "a"})
		c.publish("n1", 2, numbered(many)...)
		c.publish("n1", 1, "a")
		out, _ := c.top(access.Grant{Who: "token:a", Subscribe: []string{"a"}}.Permissions())
		check(t, "topics", out.Topics, []api.TopicTraffic{{Name: "a", Published: 1, Recent: 1}})
		check(t, "truncated", out.Truncated, false)
	})
}

// delivered is a node's Streams that have got two events of each of its topics, and of a subject, from other nodes.
type delivered struct{ topics int }

func (delivered) Backlogs() map[topics.ID]uint64 { return map[topics.ID]uint64{} }

func (delivered) ByTopic(ids ...topics.ID) map[topics.ID]delivery.Counts {
	all := map[topics.ID]delivery.Counts{}
	for _, id := range ids {
		all[id] = delivery.Counts{Offered: 2, Delivered: 2}
	}
	return all
}

func (d delivered) Counts() iter.Seq2[topics.ID, delivery.Counts] {
	return func(yield func(topics.ID, delivery.Counts) bool) {
		for i := range 2 * (d.topics + 1) {
			if !yield(topics.ID(i/2), delivery.Counts{Offered: 1, Delivered: 1}) {
				return
			}
		}
	}
}

func TestAReportHasTopicsWhoseEventsCameFromOtherNodes(t *testing.T) {
	for _, count := range []int{2, api.TopLimit, api.TopLimit + 1, many} {
		virtual.Test(t, func(t *testing.T) {
			c := newCluster(t, count, "n1")
			c.publish("n1", 1, "t0")
			r := top.Source{View: c.View(), Hub: c.nodes["n1"].hub, Streams: delivered{count}}.Report(top.Query{})
			if count <= api.TopLimit {
				check(t, "listed", len(r.Topics), count)
			}
			check(t, "truncated", r.Truncated, count > api.TopLimit)
			check(t, "second", r.Topics[1].TopicTraffic, api.TopicTraffic{Name: "t1", Offered: 2, Delivered: 2})
			check(t, "subjects", r.Subjects.Counts, api.Counts{Offered: 2, Delivered: 2})
		})
	}
}

// BenchmarkCollect measures a response with 99,000 used topics. The web UI requests one every 2 s.
func BenchmarkCollect(b *testing.B) {
	const used = 99_000
	c := newCluster(b, used, "n1")
	c.publish("n1", 1, numbered(used)...)
	b.ReportAllocs()
	for b.Loop() {
		if _, err := json.Marshal(top.Collect(b.Context(), c, nil, top.Query{Named: []string{"t5"}})); err != nil {
			b.Fatal(err)
		}
	}
}

// fixed has the reports of nodes that list all they have. n3 does not respond.
type fixed map[string]top.Report

func (fixed) IDs() []string { return []string{"n3", "n2", "n1"} }

func (f fixed) Reports(context.Context, map[string]top.Query) map[string]top.Report { return f }

func TestCollectSumsEveryCounter(t *testing.T) {
	report := func(n uint64, dead bool, links ...api.LinkTraffic) top.Report {
		counts := api.Counts{Offered: n, Delivered: 2 * n, Dropped: 3 * n, Queued: 4 * n}
		return top.Report{CountsLinked: true, Events: counts, Messages: counts, Published: n,
			Subjects:  api.SubjectTraffic{Published: n, Counts: counts},
			Endpoints: []api.EndpointTraffic{{Name: "x:1", Counts: counts, Dead: dead}, {Name: "y:1"}},
			Routes:    []api.RouteTraffic{{MType: 7, Messages: n}},
			Topics: []top.Topic{{TopicTraffic: api.TopicTraffic{Name: "a", Published: n, Arrived: n, Linked: n, Offered: n, Delivered: n,
				Dropped: n, Queued: n, Failing: int(n), FailingGroups: int(n), Recent: n, Links: links}}}}
	}
	b, c := api.LinkTraffic{To: "b", Forwarded: 1}, api.LinkTraffic{To: "c", Forwarded: 2}
	got := top.Collect(t.Context(), fixed{"n1": report(1, true, b), "n2": report(10, false, c)}, nil, top.Query{})

	sum := report(11, true, b, c)
	check(t, "response", got, api.Top{Nodes: []string{"n1", "n2"}, Missing: []string{"n3"}, Events: sum.Events, Messages: sum.Messages,
		CountsLinked: true, Published: 11, Subjects: sum.Subjects, Endpoints: sum.Endpoints, Routes: sum.Routes,
		Topics: []api.TopicTraffic{sum.Topics[0].TopicTraffic}})
}

func TestADestroyedTopicIsNotListedWhileTheHubStillHasIt(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := newCluster(t, 2, "n1")
		c.publish("n1", 1, "t0", "t1")
		time.Sleep(time.Second) // the hub has just pruned, and will not do so again at once
		c.Must(fsm.DestroyTopic{Name: "t0"})
		out, _ := c.top(nil)
		check(t, "topics", out.Topics, []api.TopicTraffic{{Name: "t1", Published: 1, Recent: 1}})
	})
}

func TestTheTotalsOfAGrantOmitSubjects(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, "n1")
		grant := access.Grant{Who: "token:a", Subscribe: []string{">"}}
		r := top.Source{View: c.View(), Hub: c.nodes["n1"].hub, Streams: delivered{1}}.Report(top.Query{Grant: &grant})
		check(t, "subjects", r.Subjects, api.SubjectTraffic{})
		check(t, "events", r.Events, api.Counts{Offered: 2, Delivered: 2})
	})
}

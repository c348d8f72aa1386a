package http

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"

	"floe/fsm"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/http/api"
)

// trafficService serves traffic counters.
type trafficService struct {
	replica  *replica
	figures  Figures
	natives  Natives
	allNodes Traffic
}

// traffic returns this node's counters by topic and link, for the named topics or for all. It needs no leader.
func (s *trafficService) traffic(ctx context.Context, r *http.Request) (api.Traffic, error) {
	out := api.Traffic{Node: s.replica.node.ID(), Topics: []api.TopicTraffic{}}
	named, v := map[string]bool{}, s.replica.View().VisibleTo(permissionsIn(ctx))
	for _, name := range r.URL.Query()["topic"] {
		if v.Graph.ID(name) == 0 {
			return api.Traffic{}, noTopic(name)
		}
		named[name] = true
	}
	out.Topics = nonNil(slices.DeleteFunc(allTraffic(v, s.statsOf(v, named), s.natives),
		func(t api.TopicTraffic) bool { return len(named) > 0 && !named[t.Name] }))
	return out, nil
}

// statsOf returns the counters of the named topics, or of all if there are none.
func (s *trafficService) statsOf(v *fsm.View, named map[string]bool) (stats delivery.Stats) {
	if len(named) == 0 {
		return s.figures.Stats()
	}
	lookup := newStatsLookup(s.figures)
	for name := range named {
		if counted := lookup(v.Graph.ID(name)); counted.ID != 0 {
			stats.Topics = append(stats.Topics, counted)
		}
	}
	return stats
}

// allTraffic returns a node's counters for the existing topics, sorted by name. They include connection-scoped
// subscribers.
func allTraffic(v *fsm.View, stats delivery.Stats, natives Natives) (out []api.TopicTraffic) {
	streams := natives.ByTopic()
	out = slices.Grow(out, len(stats.Topics))
	add := func(counted delivery.TopicStats) {
		if t := v.Graph.ByID(counted.ID); t != nil {
			out = append(out, topicTraffic(v, t, counted, streams[t.ID]))
		}
		delete(streams, counted.ID)
	}
	for _, counted := range stats.Topics {
		add(counted)
	}
	for id := range streams { // topics whose events all came from other nodes
		add(delivery.TopicStats{ID: id})
	}
	slices.SortFunc(out, func(a, b api.TopicTraffic) int { return cmp.Compare(a.Name, b.Name) })
	return out
}

func topicTraffic(v *fsm.View, t *topics.Topic, counted delivery.TopicStats, streams delivery.Counts) api.TopicTraffic {
	out := api.TopicTraffic{Name: t.Name, Published: counted.Published, Arrived: counted.Arrived,
		Offered: streams.Offered + counted.Closed.Offered, Delivered: streams.Delivered + counted.Closed.Delivered,
		Dropped: streams.Lost() + counted.Closed.Lost(), Queued: streams.Queued}
	for _, r := range counted.Receivers {
		out.Offered += r.Offered
		out.Delivered += r.Delivered
		out.Queued += r.Queued
		out.Dropped += r.Lost()
		if r.State == "retrying" {
			out.Failing++
		}
		if r.State == "retrying" && r.Group != "" {
			out.FailingGroups++
		}
	}
	for _, l := range t.Links {
		if n := counted.Passed[l.Serial]; n > 0 {
			if out.Links == nil {
				out.Links = make([]api.LinkTraffic, 0, len(counted.Passed))
			}
			to, remote := LinkName(v, l)
			out.Links = append(out.Links, api.LinkTraffic{To: to, Remote: remote, Forwarded: n})
		}
	}
	return out
}

// Traffic collects traffic counters from all nodes.
type Traffic interface {
	// Traffic returns each responding node's counters by id, and the unresponsive nodes. It takes at most a second.
	Traffic(ctx context.Context) (by map[string]NodeTraffic, missing []string)
}

// NodeTraffic holds one node's traffic counters.
type NodeTraffic struct {
	Events    api.Counts            `json:"events"`
	Messages  api.Counts            `json:"messages"`
	Topics    []api.TopicTraffic    `json:"topics"`
	Endpoints []api.EndpointTraffic `json:"endpoints"`
	Routes    []api.RouteTraffic    `json:"routes"`
	// Published and Subjects are as in [api.Top].
	Published uint64             `json:"published,omitempty"`
	Subjects  api.SubjectTraffic `json:"subjects,omitzero"`
}

// top sums the counters of all nodes. It needs no leader.
func (s *trafficService) top(ctx context.Context, _ *http.Request) (api.Top, error) {
	out := api.Top{Node: s.replica.node.ID(), Nodes: []string{}, Missing: []string{}, Topics: []api.TopicTraffic{},
		Endpoints: []api.EndpointTraffic{}, Routes: []api.RouteTraffic{}}
	by, missing := s.allNodes.Traffic(ctx)
	topics, endpoints, routes := map[string]*api.TopicTraffic{}, map[string]*api.EndpointTraffic{}, map[[2]int32]uint64{}
	for _, id := range slices.Sorted(maps.Keys(by)) {
		n := visibleTraffic(permissionsIn(ctx), by[id])
		out.Nodes = append(out.Nodes, id)
		out.Events, out.Messages = sum(out.Events, n.Events), sum(out.Messages, n.Messages)
		var listed uint64
		for _, t := range n.Topics {
			addTopic(topics, t)
			listed += t.Published + t.Arrived
		}
		out.Published += cmp.Or(n.Published, listed)
		out.Subjects.Published += n.Subjects.Published
		out.Subjects.Counts = sum(out.Subjects.Counts, n.Subjects.Counts)
		for _, e := range n.Endpoints {
			old, known := endpoints[e.Name]
			if !known {
				endpoints[e.Name] = &e
				continue
			}
			old.Counts, old.Dead = sum(old.Counts, e.Counts), old.Dead || e.Dead
		}
		for _, r := range n.Routes {
			routes[[2]int32{r.MType, r.SubID}] += r.Messages
		}
	}
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		out.Topics = append(out.Topics, *topics[name])
	}
	for _, name := range slices.Sorted(maps.Keys(endpoints)) {
		out.Endpoints = append(out.Endpoints, *endpoints[name])
	}
	for key, messages := range routes {
		out.Routes = append(out.Routes, api.RouteTraffic{MType: key[0], SubID: key[1], Messages: messages})
	}
	slices.SortFunc(out.Routes, func(a, b api.RouteTraffic) int {
		return cmp.Or(cmp.Compare(a.MType, b.MType), cmp.Compare(a.SubID, b.SubID))
	})
	out.Missing = append(out.Missing, missing...)
	return out, nil
}

func sum(a, b api.Counts) api.Counts {
	return api.Counts{Offered: a.Offered + b.Offered, Delivered: a.Delivered + b.Delivered,
		Dropped: a.Dropped + b.Dropped, Queued: a.Queued + b.Queued}
}

func addTopic(all map[string]*api.TopicTraffic, t api.TopicTraffic) {
	old, known := all[t.Name]
	if !known {
		t.Links = slices.Clone(t.Links)
		all[t.Name] = &t
		return
	}
	old.Published += t.Published
	old.Arrived += t.Arrived
	old.Offered += t.Offered
	old.Delivered += t.Delivered
	old.Dropped += t.Dropped
	old.Queued += t.Queued
	old.Failing += t.Failing
	old.FailingGroups += t.FailingGroups
	for _, l := range t.Links {
		i := slices.IndexFunc(old.Links, func(o api.LinkTraffic) bool { return o.To == l.To && o.Remote == l.Remote })
		if i < 0 {
			old.Links = append(old.Links, l)
			continue
		}
		old.Links[i].Forwarded += l.Forwarded
	}
}

// TopicFigures returns a node's counters for its busiest topics, limited to most entries. Up to as many others follow,
// if events are queued for them.
func TopicFigures(v *fsm.View, stats delivery.Stats, natives Natives, most int) []api.TopicTraffic {
	out := allTraffic(v, stats, natives)
	slices.SortStableFunc(out, func(a, b api.TopicTraffic) int {
		return cmp.Compare(b.Published+b.Arrived+b.Offered, a.Published+a.Arrived+a.Offered)
	})
	busiest := min(len(out), most)
	queued := slices.DeleteFunc(out[busiest:], func(t api.TopicTraffic) bool { return t.Queued == 0 })
	return slices.Concat(out[:busiest], queued[:min(len(queued), most)])
}

package http

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	"floe/fsm"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/http/api"
	"floe/transport/http/top"
)

// trafficService serves traffic counters.
type trafficService struct {
	replica  *replica
	figures  Figures
	natives  Natives
	allNodes top.Nodes
}

// traffic returns this node's counters by topic and link, for the named topics or for all. It needs no leader.
func (s *trafficService) traffic(ctx context.Context, r *http.Request) (api.Traffic, error) {
	out := api.Traffic{Node: s.replica.node.ID(), Topics: []api.TopicTraffic{}}
	named, v := map[string]bool{}, s.replica.View().VisibleTo(permissionsIn(ctx))
	var ids []topics.ID
	for _, name := range r.URL.Query()["topic"] {
		if v.Graph.ID(name) == 0 {
			return api.Traffic{}, noTopic(name)
		}
		named[name] = true
		ids = append(ids, v.Graph.ID(name))
	}
	out.Topics = nonNil(slices.DeleteFunc(allTraffic(v, s.statsOf(v, named), s.natives.ByTopic(ids...)),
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
func allTraffic(v *fsm.View, stats delivery.Stats, streams map[topics.ID]delivery.Counts) (out []api.TopicTraffic) {
	out = slices.Grow(out, len(stats.Topics))
	add := func(counted delivery.TopicStats) {
		if t := v.Graph.ByID(counted.ID); t != nil {
			out = append(out, top.Counters(v, t, counted, top.CountsOf(new(streams[t.ID]))))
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

// top sums the counters of all nodes. It needs no leader.
func (s *trafficService) top(ctx context.Context, r *http.Request) (api.Top, error) {
	out := top.Collect(ctx, s.allNodes, permissionsIn(ctx), top.Query{Named: queryOf(r).Values["topic"], Wide: queryOf(r).flag("wide")})
	out.Node = s.replica.node.ID()
	return out, nil
}

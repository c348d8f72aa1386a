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
)

// trafficService serves traffic counters. Every field but replica may be nil.
type trafficService struct {
	replica *replica
	figures Figures
	natives Natives
	cluster Cluster
}

// traffic returns this node's counters by topic and link, for the named topics or for all. It needs no leader.
func (s *trafficService) traffic(_ context.Context, r *http.Request) (api.Traffic, error) {
	out := api.Traffic{Node: s.replica.node.ID(), Topics: []api.TopicTraffic{}}
	named, v := map[string]bool{}, s.replica.View()
	for _, name := range r.URL.Query()["topic"] {
		if v.Graph.Topic(name) == nil {
			return api.Traffic{}, noTopic(name)
		}
		named[name] = true
	}
	if s.figures == nil {
		return out, nil
	}
	for _, t := range allTraffic(v, s.figures.Stats(), s.natives) {
		if len(named) == 0 || named[t.Name] {
			out.Topics = append(out.Topics, t)
		}
	}
	return out, nil
}

// allTraffic returns a node's counters for the existing topics, sorted by name. They include connection-scoped
// subscribers unless natives is nil.
func allTraffic(v *fsm.View, stats delivery.Stats, natives Natives) (out []api.TopicTraffic) {
	var streams map[topics.ID]delivery.Counts
	if natives != nil {
		streams = natives.ByTopic()
	}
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
		Offered: streams.Offered, Delivered: streams.Delivered, Dropped: streams.Lost(), Queued: streams.Queued}
	for _, r := range counted.Receivers {
		out.Offered += r.Offered
		out.Delivered += r.Delivered
		out.Queued += r.Queued
		out.Dropped += r.Lost()
		if r.State == "retrying" {
			out.Failing++
		}
	}
	for _, l := range t.Links {
		if n := counted.Passed[l.Serial]; n > 0 {
			to, remote := LinkName(v, l)
			out.Links = append(out.Links, api.LinkTraffic{To: to, Remote: remote, Forwarded: n})
		}
	}
	return out
}

// Package top serves GET /v1/top: each node reports on its busiest topics, and the requesting node sums the reports.
//
// A client subtracts two responses to get rates, so a listed topic needs the counters of all nodes. The requesting node
// therefore asks a second time for the topics that only other nodes have listed. The work of a report grows with the
// number of used topics and links only by passes that allocate nothing.
package top

import (
	"cmp"
	"iter"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"floe/fsm"
	"floe/topics"
	"floe/topics/access"
	"floe/transport/delivery"
	"floe/transport/http/api"
	"floe/transport/http/internal/plan"
)

// Query is the request for a [Report].
type Query struct {
	// Grant is the caller's grant, or nil if it has none. The report then covers only what that grant may see.
	Grant *access.Grant `json:"grant,omitempty"`
	// Named lists topics that the report must have, with all their links.
	Named []string `json:"named,omitempty"`
	// Only, if not empty, requests these topics and nothing else.
	Only []string `json:"only,omitempty"`
	// Wide selects [api.WideTopLimit].
	Wide bool `json:"wide,omitempty"`
}

// limit returns how many busy topics, and how many links, to list.
func (q Query) limit() int {
	if q.Wide {
		return api.WideTopLimit
	}
	return api.TopLimit
}

// Report holds one node's counters.
type Report struct {
	Events    api.Counts            `json:"events"`
	Messages  api.Counts            `json:"messages"`
	Topics    []Topic               `json:"topics"`
	Endpoints []api.EndpointTraffic `json:"endpoints"`
	Routes    []api.RouteTraffic    `json:"routes"`
	// Published, Subjects and Truncated are as in [api.Top].
	Published uint64             `json:"published,omitempty"`
	Subjects  api.SubjectTraffic `json:"subjects,omitzero"`
	Truncated bool               `json:"truncated,omitempty"`
	// CountsLinked is always set. Without it, a node of v0.16.0 takes Linked for unknown.
	CountsLinked bool `json:"counts_linked,omitempty"`
}

// Topic holds one node's counters of a topic.
type Topic struct {
	api.TopicTraffic
	// Idle is that of [delivery.Usage].
	Idle time.Duration `json:"idle,omitempty"`
}

// never is the Idle of a topic that has had no event on the node.
const never = time.Duration(math.MaxInt64)

// Hub counts the events of topics and of their receivers. *delivery.Hub implements it.
type Hub interface {
	EachUsage(visible delivery.Visible, visit func(*delivery.Usage)) (total delivery.Counts, incoming uint64)
	TopicStats(topics.ID) delivery.TopicStats
	Linked(topics.ID, delivery.Visible) uint64
}

// Streams counts the events of connection-scoped subscribers. *native.Native implements it.
type Streams interface {
	// ByTopic returns the counters of the given topics. Subjects that name no topic have the id 0.
	ByTopic(ids ...topics.ID) map[topics.ID]delivery.Counts
	// Counts yields the counters of all topics, possibly several for one.
	Counts() iter.Seq2[topics.ID, delivery.Counts]
	// Backlogs counts the queued events by topic. The caller owns the map.
	Backlogs() map[topics.ID]uint64
}

// Source is where a node's report on its topics comes from.
type Source struct {
	View    *fsm.View
	Hub     Hub
	Streams Streams
}

// Report returns the node's part of [api.Top.Topics], busiest first. Its totals cover the topics that the query's grant
// may see. Without a grant, Events omits the connection-scoped subscribers, and Published and Subjects.Published omit
// the events that have no topic. The caller adds those and the RMR messages.
func (s Source) Report(q Query) Report {
	var permissions *access.Permissions
	if q.Grant != nil {
		permissions = q.Grant.Permissions()
	}

	out := Report{CountsLinked: true}
	var listed []rank
	if len(q.Only) == 0 {
		listed = s.choose(permissions, q, &out)
	}
	listed = s.withNames(listed, slices.Concat(q.Named, q.Only))

	streams := s.Streams.ByTopic(append(slices.Collect(maps.Keys(idsOf(listed))), 0)...)
	if permissions == nil {
		out.Subjects.Counts = CountsOf(new(streams[0]))
	}

	room, visible := q.limit(), visibleTo(permissions)
	for _, r := range listed {
		t := s.View.Graph.ByID(r.id)
		if t == nil || !permissions.Allows(access.See, t.Name) {
			continue
		}
		counters := Counters(s.View, t, s.Hub.TopicStats(t.ID), CountsOf(new(streams[t.ID])))
		counters.Linked = s.Hub.Linked(t.ID, visible)
		counters.Recent = r.recent
		counters.Links = visibleLinks(permissions, counters.Links)
		if !slices.Contains(q.Named, t.Name) {
			counters.MoreLinks = len(counters.Links) > room
			counters.Links = counters.Links[:min(len(counters.Links), room)]
			room -= len(counters.Links)
		}
		out.Topics = append(out.Topics, Topic{counters, r.idle})
	}
	return out
}

// choose returns the busiest topics, and then others with a backlog. It sets the totals and Truncated in out.
func (s Source) choose(permissions *access.Permissions, q Query, out *Report) []rank {
	queued := s.Streams.Backlogs()
	maps.DeleteFunc(queued, func(id topics.ID, _ uint64) bool { return !s.sees(permissions, id) })

	busiest := ranking{limit: q.limit()}
	total, incoming := s.Hub.EachUsage(visibleTo(permissions), func(u *delivery.Usage) {
		if permissions != nil {
			if !permissions.Allows(access.See, u.Name) {
				return
			}
			out.Events = sum(out.Events, CountsOf(&u.Counts))
			out.Published += u.Incoming
		}
		busiest.add(rank{id: u.ID, recent: u.Recent, idle: u.Idle})
		if u.Counts.Queued > 0 {
			queued[u.ID] += u.Counts.Queued
		}
	})
	if permissions == nil {
		out.Events, out.Published = CountsOf(&total), incoming
	}

	listed := busiest.best()
	isListed := idsOf(listed)
	out.Truncated = busiest.overflowed
	for id, c := range s.Streams.Counts() {
		if out.Truncated && permissions == nil {
			break // only the totals of a grant need the rest
		}
		if !s.sees(permissions, id) {
			continue
		}
		if permissions != nil {
			out.Events = sum(out.Events, CountsOf(&c))
		}

		switch {
		case isListed[id]:
		case len(listed) == q.limit():
			out.Truncated = true
		default: // all its events came from other nodes
			isListed[id] = true
			listed = append(listed, rank{id: id, idle: never})
		}
	}

	if out.Truncated && !q.Wide {
		listed = withoutLongIdle(listed)
	}
	return append(listed, largestBacklogs(queued, idsOf(listed))...)
}

// A list that cannot be complete anyway is filled up with topics that have been idle for longIdle only to this length.
// Their counters would cost more to send than all else.
const (
	longIdle = time.Minute
	filledTo = 100
)

func withoutLongIdle(sorted []rank) []rank {
	end := min(len(sorted), filledTo)
	for end < len(sorted) && sorted[end].idle < longIdle {
		end++
	}
	return sorted[:end]
}

// visibleTo returns the filter for the sources of links. A count that included a hidden topic's events would reveal it.
func visibleTo(p *access.Permissions) delivery.Visible {
	if p == nil {
		return nil
	}
	return func(name string) bool { return p.Allows(access.See, name) }
}

// sees reports whether id is that of a topic which p may see. Without a grant, the topic may have been destroyed.
func (s Source) sees(p *access.Permissions, id topics.ID) bool {
	if p == nil {
		return id != 0
	}
	name, exists := s.View.Graph.Name(id)
	return exists && p.Allows(access.See, name)
}

// largestBacklogs returns the topics with the most queued events, apart from those that are listed.
func largestBacklogs(queued map[topics.ID]uint64, isListed map[topics.ID]bool) (all []rank) {
	for id := range queued {
		if !isListed[id] {
			all = append(all, rank{id: id, idle: never})
		}
	}
	slices.SortFunc(all, func(a, b rank) int {
		return cmp.Or(cmp.Compare(queued[b.id], queued[a.id]), cmp.Compare(a.id, b.id))
	})
	return all[:min(len(all), api.TopLimit)]
}

// withNames appends the named topics that exist and are not listed yet.
func (s Source) withNames(listed []rank, names []string) []rank {
	isListed := idsOf(listed)
	for _, name := range names {
		if id := s.View.Graph.ID(name); id != 0 && !isListed[id] {
			isListed[id] = true
			listed = append(listed, rank{id: id, idle: never})
		}
	}
	return listed
}

// Counters returns a node's counters of a topic, given those of the hub and of the connection-scoped subscribers.
func Counters(v *fsm.View, t *topics.Topic, counted delivery.TopicStats, streams api.Counts) api.TopicTraffic {
	out := api.TopicTraffic{Name: t.Name, Published: counted.Published, Arrived: counted.Arrived}
	events := sum(streams, CountsOf(&counted.Closed))
	for _, r := range counted.Receivers {
		events = sum(events, CountsOf(&r.Counts))
		if r.State == "retrying" {
			out.Failing++
		}
		if r.State == "retrying" && r.Group != "" {
			out.FailingGroups++
		}
	}
	out.Offered, out.Delivered, out.Dropped, out.Queued = events.Offered, events.Delivered, events.Dropped, events.Queued

	for _, l := range t.Links {
		if n := counted.Passed[l.Serial]; n > 0 {
			if out.Links == nil {
				out.Links = make([]api.LinkTraffic, 0, len(counted.Passed))
			}
			to, remote := plan.LinkName(v, l)
			out.Links = append(out.Links, api.LinkTraffic{To: to, Remote: remote, Forwarded: n})
		}
	}
	return out
}

// visibleLinks returns the links whose targets p may see. It modifies its argument.
func visibleLinks(p *access.Permissions, links []api.LinkTraffic) []api.LinkTraffic {
	return slices.DeleteFunc(links, func(l api.LinkTraffic) bool {
		if strings.HasPrefix(l.Remote, plan.RemoteFloe) {
			return !p.AllowsRemote(access.See, l.To)
		}
		return !p.Allows(access.See, l.To)
	})
}

// CountsOf converts counters to their API form.
func CountsOf(c *delivery.Counts) api.Counts {
	return api.Counts{Offered: c.Offered, Delivered: c.Delivered, Dropped: c.Lost(), Queued: c.Queued}
}

func sum(a, b api.Counts) api.Counts {
	return api.Counts{Offered: a.Offered + b.Offered, Delivered: a.Delivered + b.Delivered,
		Dropped: a.Dropped + b.Dropped, Queued: a.Queued + b.Queued}
}

package top

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"floe/topics/access"
	"floe/transport/http/api"
)

// Nodes gets the reports of the cluster's nodes.
type Nodes interface {
	// IDs returns the ids of all nodes, including this one.
	IDs() []string
	// Reports sends each node its query, and returns the reports that arrive within a second.
	Reports(ctx context.Context, queries map[string]Query) map[string]Report
}

// Collect sums the counters of all nodes, as far as p may see them. It sets the query's Grant. The caller sets Node.
func Collect(ctx context.Context, nodes Nodes, p *access.Permissions, query Query) api.Top {
	if p != nil {
		query.Grant = new(p.Grant())
	}
	queries := map[string]Query{}
	for _, id := range nodes.IDs() {
		queries[id] = query
	}
	reports := nodes.Reports(ctx, queries)

	out := api.Top{Nodes: []string{}, Missing: []string{}, Topics: []api.TopicTraffic{}, Wide: query.Wide, CountsLinked: true}
	sums := topicSums{}
	for _, id := range slices.Sorted(maps.Keys(queries)) {
		r, responded := reports[id]
		if !responded {
			out.Missing = append(out.Missing, id)
			continue
		}
		out.Nodes = append(out.Nodes, id)
		addTotals(&out, r)
		for _, t := range r.Topics {
			sums.add(t)
		}
	}

	if out.Truncated {
		sums.keepBusiest(query)
		sums.complete(ctx, nodes, query.Grant, reports)
	}
	for _, name := range slices.Sorted(maps.Keys(sums)) {
		out.Topics = append(out.Topics, sums[name].TopicTraffic)
	}
	out.Endpoints, out.Routes = sumEndpoints(reports), sumRoutes(reports)
	return out
}

func addTotals(out *api.Top, r Report) {
	out.Events = sum(out.Events, r.Events)
	out.Messages = sum(out.Messages, r.Messages)
	out.Published += r.Published
	out.Subjects.Published += r.Subjects.Published
	out.Subjects.Counts = sum(out.Subjects.Counts, r.Subjects.Counts)
	out.Truncated = out.Truncated || r.Truncated
}

// topicSums holds the sums over the nodes, by topic name.
type topicSums map[string]*Topic

func (s topicSums) add(t Topic) {
	old, known := s[t.Name]
	if !known {
		s[t.Name] = &t
		return
	}
	old.Published += t.Published
	old.Arrived += t.Arrived
	old.Linked += t.Linked
	old.Offered += t.Offered
	old.Delivered += t.Delivered
	old.Dropped += t.Dropped
	old.Queued += t.Queued
	old.Failing += t.Failing
	old.FailingGroups += t.FailingGroups
	old.Recent += t.Recent
	old.Idle = min(old.Idle, t.Idle)
	old.Links = sumLinks(&old.TopicTraffic, &t.TopicTraffic)
	old.MoreLinks = old.MoreLinks || t.MoreLinks
}

// sumLinks returns the links whose counters are known for both a and b.
func sumLinks(a, b *api.TopicTraffic) (all []api.LinkTraffic) {
	type target struct{ to, remote string }
	onlyB := map[target]uint64{}
	for _, l := range b.Links {
		onlyB[target{l.To, l.Remote}] = l.Forwarded
	}

	for _, l := range a.Links {
		forwarded, inB := onlyB[target{l.To, l.Remote}]
		delete(onlyB, target{l.To, l.Remote})
		if inB || !b.MoreLinks {
			l.Forwarded += forwarded
			all = append(all, l)
		}
	}
	for _, l := range b.Links {
		if _, left := onlyB[target{l.To, l.Remote}]; left && !a.MoreLinks {
			all = append(all, l)
		}
	}
	return all
}

// keepBusiest deletes the topics beyond the limit, unless they are named or have a backlog.
func (s topicSums) keepBusiest(q Query) {
	if len(s) <= q.limit() {
		return
	}
	all := slices.SortedFunc(maps.Values(s), func(a, b *Topic) int {
		return cmp.Or(cmp.Compare(b.Recent, a.Recent), cmp.Compare(a.Idle, b.Idle), cmp.Compare(a.Name, b.Name))
	})
	for _, t := range all[q.limit():] {
		if t.Queued == 0 && !slices.Contains(q.Named, t.Name) {
			delete(s, t.Name)
		}
	}
}

// complete adds the counters that truncated reports have left out. If a node does not supply them, the topic is partial.
func (s topicSums) complete(ctx context.Context, nodes Nodes, grant *access.Grant, reports map[string]Report) {
	lacking, queries := map[string][]string{}, map[string]Query{}
	for id, r := range reports {
		lacking[id] = s.leftOutBy(r)
		if len(lacking[id]) > 0 {
			queries[id] = Query{Grant: grant, Only: lacking[id]}
		}
	}
	supplied := nodes.Reports(ctx, queries)

	for _, id := range slices.Sorted(maps.Keys(lacking)) {
		r, responded := supplied[id]
		if !responded {
			for _, name := range lacking[id] {
				s[name].Partial = true
			}
			continue
		}
		for _, t := range r.Topics {
			s.add(t)
		}
	}
}

// leftOutBy returns the sorted names of the topics for which the node of r may have counters that r lacks.
func (s topicSums) leftOutBy(r Report) (names []string) {
	if !r.Truncated {
		return nil
	}
	listed := make(map[string]bool, len(r.Topics))
	for _, t := range r.Topics {
		listed[t.Name] = true
	}
	for name := range s {
		if !listed[name] {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

func sumEndpoints(reports map[string]Report) []api.EndpointTraffic {
	sums := map[string]api.EndpointTraffic{}
	for _, r := range reports {
		for _, e := range r.Endpoints {
			old := sums[e.Name]
			e.Counts = sum(old.Counts, e.Counts)
			e.Dead = old.Dead || e.Dead
			sums[e.Name] = e
		}
	}

	out := slices.AppendSeq([]api.EndpointTraffic{}, maps.Values(sums))
	slices.SortFunc(out, func(a, b api.EndpointTraffic) int { return cmp.Compare(a.Name, b.Name) })
	return out
}

func sumRoutes(reports map[string]Report) []api.RouteTraffic {
	type key struct{ mtype, subID int32 }
	sums := map[key]api.RouteTraffic{}
	for _, r := range reports {
		for _, route := range r.Routes {
			k := key{route.MType, route.SubID}
			route.Messages += sums[k].Messages
			sums[k] = route
		}
	}

	out := slices.AppendSeq([]api.RouteTraffic{}, maps.Values(sums))
	slices.SortFunc(out, func(a, b api.RouteTraffic) int {
		return cmp.Or(cmp.Compare(a.MType, b.MType), cmp.Compare(a.SubID, b.SubID))
	})
	return out
}

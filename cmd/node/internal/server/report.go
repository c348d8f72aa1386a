package server

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"floe/cluster"
	"floe/cmd/node/internal/metrics"
	"floe/cmd/node/internal/server/peercall"
	"floe/transport/http/api"
	"floe/transport/http/top"
	"floe/transport/native"
	"floe/transport/rmr/relay"
)

// askTime is how long the other nodes have to respond to a request for their status.
const askTime = time.Second

// The peer calls that collect cluster-wide status.
var (
	reportMethod  = peercall.Method[peercall.None, api.NodeReport]{Name: "node.report", Timeout: askTime}
	trafficMethod = peercall.Method[top.Query, top.Report]{Name: "node.traffic", Timeout: askTime, OptionalRequest: true}
)

// serveReports registers the handlers for the other nodes' status requests.
func (n *Node) serveReports() {
	n.directory.Serve()
	reportMethod.Serve(n.cluster, func(context.Context, peercall.None) api.NodeReport { return n.report() })
	trafficMethod.Serve(n.cluster, n.nodeTraffic)
}

// report returns this node's own status. The requesting node adds the fields that come from cluster membership.
func (n *Node) report() api.NodeReport {
	found := n.findings()
	r := api.NodeReport{
		ID: n.cluster.ID(), Answers: true, AppliedIndex: n.cluster.View().Index, ContactAge: -1,
		Connections: map[string]int{}, UptimeSeconds: time.Since(n.started).Seconds(), Time: time.Now().UTC(),
		Problems: append([]string{}, found.Problems()...), Warnings: found.Warnings(), Findings: findingValues(found),
	}
	if age, ever := n.cluster.LastContact(); ever {
		r.ContactAge = age.Seconds()
	}
	disk := n.cluster.Figures()
	r.DiskFree, r.DiskReserve = disk.Free, disk.Reserve
	listeners := n.listenerStats()
	for _, l := range listeners {
		r.Connections[l.Name] = l.Connections
	}
	r.Draining = n.cluster.Draining()
	r.Queues = n.queues()
	r.Peers = metrics.BusiestPeers(listeners)
	r.Events, r.Messages = eventCounts(top.CountsOf(new(n.hub.Total())), n.native.Stats()), messageCounts(n.relay.Stats().Total)
	return r
}

// eventCounts sums the counters of Ice and native (connection-scoped) subscribers. The latter are not read atomically,
// so their queued count is derived from the others.
func eventCounts(ice api.Counts, own native.Stats) api.Counts {
	past := own.Delivered + own.Dropped
	offered := max(own.Offered, past)
	return api.Counts{Offered: ice.Offered + offered, Delivered: ice.Delivered + own.Delivered,
		Dropped: ice.Dropped + own.Dropped, Queued: ice.Queued + offered - past}
}

func messageCounts(c relay.Counts) api.Counts {
	return api.Counts{Offered: c.Offered, Delivered: c.Delivered, Dropped: c.Lost(), Queued: c.Queued}
}

// nodeTraffic returns this node's counters for its busiest topics, endpoints and routes, and for topics with a backlog.
func (n *Node) nodeTraffic(_ context.Context, q top.Query) top.Report {
	t := top.Source{View: n.cluster.View(), Hub: n.hub, Streams: n.native}.Report(q)
	if q.Grant != nil || len(q.Only) > 0 {
		return t
	}

	messages, streams := n.relay.Stats(), n.native.Stats()
	t.Events = eventCounts(t.Events, streams)
	t.Messages = messageCounts(messages.Total)
	t.Published += streams.PublishedWithoutTopic
	t.Subjects.Published = streams.PublishedWithoutTopic

	slices.SortStableFunc(messages.Endpoints, func(a, b relay.EndpointStats) int { return cmp.Compare(b.Offered, a.Offered) })
	for _, e := range messages.Endpoints[:min(len(messages.Endpoints), api.TopLimit)] {
		t.Endpoints = append(t.Endpoints, api.EndpointTraffic{Name: e.Name, Dead: e.Dead, Counts: messageCounts(e.Counts)})
	}
	slices.SortStableFunc(messages.Routes, func(a, b relay.RouteStats) int { return cmp.Compare(b.Messages, a.Messages) })
	for _, r := range messages.Routes[:min(len(messages.Routes), api.TopLimit)] {
		t.Routes = append(t.Routes, api.RouteTraffic{MType: r.MType, SubID: r.SubID, Messages: r.Messages})
	}
	return t
}

// trafficAPI implements top.Nodes.
type trafficAPI struct{ *Node }

func (f trafficAPI) IDs() []string { return append(f.others(), f.cluster.ID()) }

func (f trafficAPI) Reports(ctx context.Context, queries map[string]top.Query) map[string]top.Report {
	method := trafficMethod
	method.Local = f.nodeTraffic
	reports := map[string]top.Report{}
	method.Each(ctx, f.cluster, slices.Collect(maps.Keys(queries)),
		func(node string) top.Query { return queries[node] },
		func(node string, r top.Report) { reports[node] = r })
	return reports
}

// others returns the ids of all other known nodes.
func (n *Node) others() []string {
	var ids []string
	v := n.cluster.View()
	for _, m := range v.Members {
		ids = append(ids, m.ID)
	}
	for _, s := range v.Servers {
		ids = append(ids, s.ID)
	}
	slices.Sort(ids)
	return slices.DeleteFunc(slices.Compact(ids), func(id string) bool { return id == n.cluster.ID() })
}

// addReports adds each node's report to out, and sets its findings: the given problems, those of the other nodes, and
// all warnings. The reports in by were requested at asked.
func (f nodesAPI) addReports(out *api.Status, problems []api.StatusFinding, members []cluster.MemberInfo, by map[string]api.NodeReport,
	failed map[string]error, asked time.Time) {
	by[out.Node] = f.report()
	took := max(time.Since(asked), time.Since(asked.Round(0))) // only the wall clock runs while a machine is suspended
	former := out.Role == "left" || out.Role == "removed"      // members refuse its calls
	highest := uint64(0)
	for _, r := range by {
		highest = max(highest, r.AppliedIndex)
	}
	for _, m := range members {
		r, responded := by[m.ID]
		if !responded {
			r = api.NodeReport{ContactAge: -1, Connections: map[string]int{}, Problems: []string{}, AppliedIndex: m.Applied}
		}
		r.ID, r.Role, r.Address, r.Version, r.Draining = m.ID, m.Role, m.Address, m.Version, m.Draining
		if responded {
			r.Lag = highest - r.AppliedIndex
		}
		out.Nodes = append(out.Nodes, r)
		if m.ID == out.Node || m.TooOld { // it has a problem already, and its own would advise skipping the raise
			continue
		}
		problems = addProblemsOf(problems, r)
		if err := failed[m.ID]; !former && !responded && err != nil && m.Role != "unreachable" && m.Applied > 0 {
			problem := fmt.Sprintf("node %s does not report its status: %s", m.ID, err.Error())
			problems = append(problems, nodeProblems(problem)...)
		}
	}
	problems = withoutLostStreams(problems, members, by)
	problems = withoutRepeatedApps(problems)
	warnings := append(f.clusterWarnings(out.Nodes), clockWarnings(out.Nodes, took)...)
	out.Problems, out.Warnings = findingTexts(problems), findingTexts(warnings)
	out.Findings = slices.Concat(problems, warnings)
}

// withoutLostStreams removes each node's report that it gets no events from an unreachable node. That node has a
// problem of its own, often well before gossip gives it up.
func withoutLostStreams(problems []api.StatusFinding, members []cluster.MemberInfo, by map[string]api.NodeReport) []api.StatusFinding {
	for _, m := range members {
		if _, responded := by[m.ID]; !responded && m.Role == "unreachable" {
			lost := native.LostStream(m.ID)
			problems = slices.DeleteFunc(problems, func(p api.StatusFinding) bool { return strings.Contains(p.Text, lost) })
		}
	}
	return problems
}

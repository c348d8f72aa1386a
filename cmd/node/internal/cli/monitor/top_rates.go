package monitor

import (
	"cmp"
	"slices"
	"time"

	"floe/transport/http/api"
)

// span is the time between two samples. It is 0 if their counters cannot be compared.
type span time.Duration

// onlyIf returns the span for counters that are comparable under a condition.
func (i span) onlyIf(known bool) span {
	if !known {
		return 0
	}
	return i
}

// rate returns the rate of a counter. That is unknown if it has fallen, as after a node's restart.
func (i span) rate(was, is uint64) perSecond {
	if is < was || i <= 0 {
		return unknown
	}
	return perSecond(float64(is-was) / time.Duration(i).Seconds())
}

func (i span) rates(was, is api.Counts) rates {
	return rates{Offered: i.rate(was.Offered, is.Offered), Delivered: i.rate(was.Delivered, is.Delivered),
		Dropped: i.rate(was.Dropped, is.Dropped), Queued: is.Queued}
}

// ratesOf computes the rates between two samples. A counter that the first one lacks was 0, unless its list was cut.
func ratesOf(prev, now api.Top, elapsed time.Duration) topRates {
	between := span(elapsed).onlyIf(slices.Equal(prev.Nodes, now.Nodes))
	out := topRates{Seconds: elapsed.Seconds(), Nodes: now.Nodes, Missing: now.Missing,
		Events: between.rates(prev.Events, now.Events), Messages: between.rates(prev.Messages, now.Messages),
		Topics: []topicRate{}, Links: []linkRate{}, Endpoints: []endpointRate{}, Routes: []routeRate{}}
	if now.Subjects != (api.SubjectTraffic{}) {
		out.Subjects.Published = between.rate(prev.Subjects.Published, now.Subjects.Published)
		out.Subjects.rates = between.rates(prev.Subjects.Counts, now.Subjects.Counts)
	}

	out.addTopics(prev, now, between)
	out.addEndpoints(prev.Endpoints, now.Endpoints, between)
	out.addRoutes(prev.Routes, now.Routes, between)
	out.sort()
	return out
}

func (r *topRates) addTopics(prev, now api.Top, between span) {
	type ends struct{ from, to, remote string }
	topics, links := map[string]api.TopicTraffic{}, map[ends]uint64{}
	for _, t := range prev.Topics {
		topics[t.Name] = t
		for _, l := range t.Links {
			links[ends{t.Name, l.To, l.Remote}] = l.Forwarded
		}
	}

	for _, t := range now.Topics {
		was, listed := topics[t.Name]
		i := between.onlyIf((listed || !prev.Truncated) && !was.Partial && !t.Partial)
		linked := i.rate(was.Linked, t.Linked)
		r.Topics = append(r.Topics, topicRate{
			Name: t.Name, Published: i.rate(was.Published, t.Published), Arrived: i.rate(was.Arrived, t.Arrived).plus(linked),
			Failing: t.Failing, rates: i.rates(was.Counts(), t.Counts()), recent: t.Recent,
		})
		for _, l := range t.Links {
			before, listed := links[ends{t.Name, l.To, l.Remote}]
			forwarded := i.onlyIf(listed || !was.MoreLinks).rate(before, l.Forwarded)
			r.Links = append(r.Links, linkRate{From: t.Name, To: l.To, Forwarded: forwarded})
		}
	}
}

func (r *topRates) addEndpoints(prev, now []api.EndpointTraffic, between span) {
	before := map[string]api.Counts{}
	for _, e := range prev {
		before[e.Name] = e.Counts
	}
	for _, e := range now {
		was, listed := before[e.Name]
		i := between.onlyIf(listed || len(prev) < api.TopLimit)
		r.Endpoints = append(r.Endpoints, endpointRate{Name: e.Name, rates: i.rates(was, e.Counts), Dead: e.Dead})
	}
}

func (r *topRates) addRoutes(prev, now []api.RouteTraffic, between span) {
	type key struct{ mtype, subID int32 }
	before := map[key]uint64{}
	for _, route := range prev {
		before[key{route.MType, route.SubID}] = route.Messages
	}
	for _, route := range now {
		was, listed := before[key{route.MType, route.SubID}]
		i := between.onlyIf(listed || len(prev) < api.TopLimit)
		r.Routes = append(r.Routes, routeRate{MType: route.MType, SubID: route.SubID, Messages: i.rate(was, route.Messages)})
	}
}

// sort orders each kind of row by rate, highest first, and then by backlog and failures. Equal rows keep the order of the
// response, which is by name.
func (r *topRates) sort() {
	slices.SortStableFunc(r.Topics, func(a, b topicRate) int {
		return cmp.Or(compareRates(b.load(), a.load()), compareRates(b.Offered, a.Offered),
			cmp.Compare(b.Queued, a.Queued), cmp.Compare(b.Failing, a.Failing))
	})
	slices.SortStableFunc(r.Links, func(a, b linkRate) int { return compareRates(b.Forwarded, a.Forwarded) })
	slices.SortStableFunc(r.Endpoints, func(a, b endpointRate) int {
		return cmp.Or(compareRates(b.Offered, a.Offered), cmp.Compare(b.Queued, a.Queued))
	})
	slices.SortStableFunc(r.Routes, func(a, b routeRate) int { return compareRates(b.Messages, a.Messages) })
}

// recentSeconds is the mean time that api.TopicTraffic.Recent covers.
const recentSeconds = 3

// load returns the rate that ranks a topic, here and in the web UI. If that is unknown, it estimates it from any recent events.
func (t topicRate) load() perSecond {
	if all := t.Published.plus(t.Arrived); all != unknown || t.recent == 0 {
		return all
	}
	return perSecond(t.recent) / recentSeconds
}

// compareRates puts an unknown rate just above 0, because it is that of a row which has newly become one of the busiest.
func compareRates(a, b perSecond) int {
	if a == unknown && b == 0 || a == 0 && b == unknown {
		return cmp.Compare(b, a)
	}
	return cmp.Compare(a, b)
}

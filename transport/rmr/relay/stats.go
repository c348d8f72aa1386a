package relay

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"floe/topics/brief"
)

// Stats holds a Relay's counters since it was created.
type Stats struct {
	// Version is the version of the route table in use.
	Version uint64
	// Total counts all messages, including those of closed endpoints and connections, published ones and unroutable
	// ones.
	Total Counts
	// Endpoints lists the current endpoints, sorted by name.
	Endpoints []EndpointStats
	// Routes lists the routes that were used, sorted by type and subscription id.
	Routes []RouteStats
	// Listeners lists the listeners in the order in which they were started.
	Listeners []ListenerStats
	// Published counts the copies that went to topics.
	Published uint64
	// Answers counts the replies passed back on the inbound connections that are still open.
	Answers Counts
	// BadAnswers counts the outbound connections that were closed for bad input.
	BadAnswers uint64
	// HealthChecks counts the health checks without a route, which the relay responded to itself. Tables counts the
	// route table messages without a route.
	HealthChecks, Tables uint64
	// Alarms lists the alarms of applications that drop messages, sorted by source.
	Alarms []Alarm
}

// EndpointStats holds the counters and state of one endpoint.
type EndpointStats struct {
	Name string
	Counts
	// QueuedBytes is the size of the queued messages.
	QueuedBytes int64
	// Connected is true if there is a connection. Dead is true if groups skip the endpoint.
	Connected, Dead bool
	// Missed is true if messages were dropped within the last ten minutes because the endpoint was unreachable. Losing is
	// true if, in addition, the attempts to connect still fail.
	Missed, Losing bool
	// Overflowed is true if its full queue dropped messages within the last ten minutes.
	Overflowed bool
	// LastError is the text of the last connection failure.
	LastError string

	detoured bool // its messages go through another node
}

// ListenerStats holds the counters of one listener.
type ListenerStats struct {
	// Address is the listening address. Topics is true for a listener of [Relay.ServeTopics].
	Address string
	Topics  bool
	// Connections is the number of open connections.
	Connections int
	// Received counts messages.
	Received uint64
	// Refused counts the connections rejected by a limit. BadInput counts those closed for a malformed frame or a frame
	// timeout.
	Refused, BadInput uint64
}

// Stats returns the relay's counters. Total and each endpoint's counts satisfy the invariant of [Counts].
func (r *Relay) Stats() Stats {
	r.mu.RLock()
	defer r.mu.RUnlock()
	s := Stats{
		Version: r.current.Load().version, Total: r.past, Published: r.published.Load(),
		BadAnswers: r.badAnswers.Load(), HealthChecks: r.healthChecks.Load(), Tables: r.tables.Load(),
		Alarms: r.alarms.list(), Routes: r.routes.list(),
	}
	for _, e := range r.endpoints {
		one := e.stats()
		s.Total.add(one.Counts)
		s.Endpoints = append(s.Endpoints, one)
	}
	slices.SortFunc(s.Endpoints, func(a, b EndpointStats) int { return cmp.Compare(a.Name, b.Name) })
	for _, c := range r.inbound {
		s.Answers.add(c.loadCounts())
	}
	s.Total.add(s.Answers)
	s.Total.add(Counts{Offered: s.Published, Delivered: s.Published})
	for i := range r.dropped {
		n := r.dropped[i].Load()
		s.Total.Offered += n
		s.Total.Dropped[i] += n
	}
	for _, ln := range r.listeners {
		s.Listeners = append(s.Listeners, ln.stats())
	}
	return s
}

// maxNamed limits the endpoints that Problem names.
const maxNamed = 3

// lossShown is how long a loss at an endpoint is reported. It equals the time for lost events.
const lossShown = 10 * time.Minute

// Problem returns a human-readable warning about the endpoints that have lost messages or need a detour, or "" if there
// are none.
func (s Stats) Problem() string {
	var losing, missed, overflowed, detoured, problems []string
	for _, e := range s.Endpoints {
		if e.Losing {
			losing = append(losing, e.Name)
		} else if e.Missed {
			missed = append(missed, e.Name)
		}
		if e.Overflowed {
			overflowed = append(overflowed, e.Name)
		}
		if e.detoured {
			detoured = append(detoured, e.Name)
		}
	}
	if len(losing) > 0 {
		problems = append(problems, "RMR messages were dropped recently because "+brief.List(losing, maxNamed)+
			" can't be reached: start the application, or change the routes")
	}
	if len(missed) > 0 {
		problems = append(problems, "RMR messages were dropped in the last ten minutes because "+brief.List(missed, maxNamed)+
			" could not be reached: check that the application runs, and why it was down")
	}
	if len(overflowed) > 0 {
		problems = append(problems, "RMR messages were dropped in the last ten minutes because "+brief.List(overflowed, maxNamed)+
			" did not read them in time: restart the application if it hangs, add instances to its group, "+
			"or give it a link and a message type of its own")
	}
	if len(detoured) > 0 {
		problems = append(problems, "RMR messages for "+brief.List(detoured, maxNamed)+
			" go through another node, because this one cannot connect: check its network and firewall")
	}
	return strings.Join(problems, "; ")
}

func (e *endpoint) stats() EndpointStats {
	e.mu.Lock()
	defer e.mu.Unlock()
	s := EndpointStats{Name: e.name, Counts: e.counts, QueuedBytes: e.bytes, Connected: e.link != nil}
	s.Dead = e.dead.Load() || e.full.Load()
	s.detoured = e.detour() != nil
	s.Missed = time.Since(e.lost) < lossShown
	s.Losing = s.Missed && e.dead.Load()
	s.Overflowed = time.Since(e.overflowed) < lossShown
	if e.lastErr != nil {
		s.LastError = e.lastErr.Error()
	}
	return s
}

func (ln *listener) stats() ListenerStats {
	s := ln.gate.Stats()
	return ListenerStats{
		Address: ln.socket.Addr().String(), Topics: ln.mode == topicsOnly,
		Connections: s.Open, Received: ln.received.Load(), Refused: s.Refused, BadInput: s.BadInput,
	}
}

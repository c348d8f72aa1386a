package http

import (
	"hash/maphash"
	"slices"

	"floe/topics"
	"floe/topics/subject"
	"floe/transport/http/api"
)

// copyWindow is the least number of events and expected copies for which a copy is awaited. Only events of concurrent
// publishers come between an event and its copies.
const copyWindow = 1 << 16

// copyMarker sets [api.Received.Via] on one stream. Events do not record which link they crossed, so it infers that: an
// event always precedes its copies, and the graph says which copies to expect. If an identical event is published on the
// target in between, the two swap roles, which leaves the number of unmarked events right.
type copyMarker struct {
	topics   map[string]bool
	patterns []string
	seed     maphash.Seed

	// The last lookup of a topic. It is forgotten at each heartbeat, so that an idle stream keeps no graph.
	graph *topics.Graph
	name  string
	topic *topics.Topic

	// expected has the source topics of the copies that have yet to arrive: those of this window, and of the one before.
	expected [2]map[expectedCopy][]string
	age      int
}

type expectedCopy struct {
	topic   string
	content uint64
}

func newCopyMarker(names, patterns []string) *copyMarker {
	m := &copyMarker{topics: map[string]bool{}, patterns: patterns, seed: maphash.MakeSeed()}
	for _, name := range names {
		m.topics[name] = true
	}
	return m
}

// mark is called with each line of the stream, in order.
func (m *copyMarker) mark(line api.Event, g *topics.Graph) {
	ev := line.Received
	if ev == nil || line.Missed > 0 || line.Gap != "" { // after a loss or a heartbeat, no copy is on its way
		clear(m.expected[:])
	}
	if ev == nil {
		m.graph = nil
		m.topic = nil
		return
	}
	if m.age++; m.age > copyWindow {
		m.expected[0], m.expected[1], m.age = nil, m.expected[0], 0
	}
	if g != m.graph || ev.Topic != m.name {
		m.graph = g
		m.name = ev.Topic
		m.topic = g.Topic(ev.Topic)
	}
	t := m.topic
	if t == nil || len(t.Links)+len(m.expected[0])+len(m.expected[1]) == 0 {
		return
	}
	content := m.hash(ev)
	if ev.Via = m.take(expectedCopy{ev.Topic, content}); ev.Via != nil {
		return // a copy crosses no further link
	}
	for _, link := range t.Links {
		if target := g.ByID(link.To); target != nil && topics.Passes(link.Cost, ev.Cost) && m.carries(target.Name) {
			if m.age++; m.expected[0] == nil {
				m.expected[0] = map[expectedCopy][]string{}
			}
			key := expectedCopy{target.Name, content}
			m.expected[0][key] = append(m.expected[0][key], t.Name)
		}
	}
}

// take returns the source of an expected copy, or nil.
func (m *copyMarker) take(key expectedCopy) *string {
	for _, window := range slices.Backward(m.expected[:]) {
		if sources := window[key]; len(sources) > 0 {
			if window[key] = sources[1:]; len(sources) == 1 {
				delete(window, key)
			}
			return &sources[0]
		}
	}
	return nil
}

func (m *copyMarker) carries(topic string) bool {
	return m.topics[topic] || slices.ContainsFunc(m.patterns, func(p string) bool {
		return subject.Matches(p, subject.Append(nil, topic))
	})
}

func (m *copyMarker) hash(ev *api.Received) uint64 {
	type content struct {
		operation     string
		data, context uint64
	}
	c := content{operation: ev.Operation, data: maphash.Bytes(m.seed, ev.Data)}
	for key, value := range ev.Context {
		c.context += maphash.Comparable(m.seed, [2]string{key, value})
	}
	return maphash.Comparable(m.seed, c)
}

package delivery

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"

	"floe/scripts/floetest/needs"
)

// Whatever a sender does, a trace never reports a false outcome. In the end every event has a final outcome, and the
// queue follows none.
func TestTraceModel(t *testing.T) {
	seeds := uint64(60)
	if needs.Soaking("long") {
		seeds = 300
	} else if testing.Short() {
		seeds = 10
	}
	for seed := range seeds {
		g, o := newGroup(), &manualOpener{}
		g.create("a")
		g.subscribe("a", "s")
		h := New(Config{Cluster: g, Opener: o, Queue: Limits{Events: modelQueue}})
		m := &traceModel{Rand: rand.New(rand.NewPCG(seed, 0)), topic: h.Topic("a"), opener: o, twoway: seed%2 == 0, outcomes: map[*Event]Fate{}}
		m.publish()
		for range 200 {
			m.step()
			m.check(t, seed)
		}
		for len(m.waiting)+len(m.inFlight) > 0 {
			m.take()
			m.finish(len(m.inFlight))
		}
		m.check(t, seed)
		for _, record := range m.traced {
			if record.Offers[0].Fate <= Sent {
				t.Errorf("seed %d: final record = %q, want a final outcome", seed, record.text())
			}
		}
		if o.r.queue.followed != nil {
			t.Errorf("seed %d: followed events = %d, want 0", seed, len(o.r.queue.followed))
		}
	}
}

const modelQueue = 8

// traceModel drives a receiver and tracks the true outcome of each event.
type traceModel struct {
	*rand.Rand
	topic  *Topic
	opener *manualOpener
	// If twoway is set, up to five events are in flight and complete one by one in any order. Otherwise all events of
	// one write complete together.
	twoway            bool
	waiting, inFlight []*Event
	outcomes          map[*Event]Fate
	traced            []*Traced
	events            []*Event // the event of each record in traced
}

func (m *traceModel) step() {
	switch m.IntN(9) {
	case 0, 1, 2, 3:
		m.publish()
	case 4, 5:
		m.take()
	case 6, 7:
		m.finish(m.IntN(4))
	case 8: // the connection broke
		m.opener.r.Return(m.inFlight)
		m.waiting, m.inFlight = append(m.inFlight, m.waiting...), nil
		m.trim()
	}
}

func (m *traceModel) publish() {
	ev := event("x", nil)
	trace := m.topic.Trace(1)
	defer trace.End()
	m.topic.Publish(ev, nil)
	m.waiting = append(m.waiting, ev)
	m.trim()
	if record, err := trace.Next(context.Background()); err == nil {
		m.traced, m.events = append(m.traced, record), append(m.events, ev)
	}
}

// trim drops the oldest, as a full queue does.
func (m *traceModel) trim() {
	for len(m.waiting) > modelQueue {
		m.outcomes[m.waiting[0]] = Dropped
		m.waiting = m.waiting[1:]
	}
}

func (m *traceModel) take() {
	limit := 1 + m.IntN(modelQueue)
	switch {
	case m.twoway:
		limit = 5 - len(m.inFlight)
	case len(m.inFlight) > 0:
		return
	}
	taken := m.opener.r.Take(nil, limit, 1<<20)
	m.waiting = m.waiting[len(taken):]
	for _, ev := range taken {
		if m.IntN(10) > 0 {
			m.inFlight = append(m.inFlight, ev)
			continue
		}
		m.outcomes[ev] = Dropped
		m.opener.r.Lose(1, TooLarge)
	}
}

// finish completes n in-flight events, or all of them for a oneway sender.
func (m *traceModel) finish(n int) {
	if !m.twoway {
		n = len(m.inFlight)
	}
	lose := m.IntN(4) == 0
	for range min(n, len(m.inFlight)) {
		i := m.IntN(len(m.inFlight))
		m.outcomes[m.inFlight[i]] = Delivered
		if lose {
			m.outcomes[m.inFlight[i]] = Dropped
		}
		m.inFlight = slices.Delete(m.inFlight, i, i+1)
		if m.twoway {
			m.report(1, lose)
		}
	}
	if !m.twoway {
		m.report(n, lose)
	}
}

func (m *traceModel) report(n int, lose bool) {
	if lose {
		m.opener.r.Lose(n, Refused)
	} else {
		m.opener.r.Done(n)
	}
}

// check compares the traced outcomes with the true ones.
func (m *traceModel) check(t *testing.T, seed uint64) {
	t.Helper()
	for i, record := range m.traced {
		record.settled()
		fate, left := m.outcomes[m.events[i]]
		right := false
		switch claim := record.Offers[0].Fate; claim {
		case Waiting:
			right = slices.Contains(m.waiting, m.events[i])
		case Sent:
			right = len(m.inFlight) > 0 && !slices.Contains(m.waiting, m.events[i])
		case Unsure:
			right = left
		default:
			right = left && claim == fate
		}
		if !right {
			t.Fatalf("seed %d: record = %q, but left the queue = %t, true outcome = %s", seed, record.text(), left, fate)
		}
	}
}

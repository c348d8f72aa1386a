package delivery

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"floe/cluster/wake"
	"floe/topics"
)

// usagePeriod is the unit of time in which the hub tells recent events from earlier ones.
const usagePeriod = 2 * time.Second

// countPeriods advances h.period until ctx is done. Publishers read that number because it is cheaper than a clock.
func (h *Hub) countPeriods(ctx context.Context) {
	for wake.After(ctx, usagePeriod) {
		h.period.Add(1)
	}
}

// meter counts events, and knows how many of them are recent. The total is exact. The recent part may be off by the
// events that are counted while a period begins.
type meter struct {
	total atomic.Uint64
	// period is that of the last event, or 0 if there was none.
	period atomic.Uint32
	// start and previousStart are the low bits of the total at the start of that period, and of the one before.
	start, previousStart atomic.Uint32
}

func (m *meter) add(events uint64, period uint32) {
	if m.period.Load() < period {
		m.begin(period)
	}
	m.total.Add(events)
}

func (m *meter) begin(period uint32) {
	last := m.period.Load()
	if last >= period || !m.period.CompareAndSwap(last, period) {
		return
	}

	total := uint32(m.total.Load())
	previous := m.start.Swap(total)
	if last != period-1 {
		previous = total
	}
	m.previousStart.Store(previous)
}

// recent returns the number of events in the given period and the one before.
func (m *meter) recent(period uint32) uint64 {
	var since uint32
	switch last := m.period.Load(); {
	case last >= period:
		since = m.previousStart.Load()
	case last == period-1:
		since = m.start.Load()
	default:
		return 0
	}
	return uint64(uint32(m.total.Load()) - since)
}

// usedTopics lists the values of Hub.topics in the order of their creation. That is roughly their order in memory, which
// makes visiting 100,000 of them many times faster than in the order of the map.
type usedTopics struct {
	mu   sync.Mutex
	list []*Topic // its elements never change
}

// all returns a list that the caller must not modify.
func (u *usedTopics) all() []*Topic {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.list
}

func (u *usedTopics) add(t *Topic) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.list = append(u.list, t)
}

func (u *usedTopics) remove(gone map[*Topic]bool) {
	if len(gone) == 0 {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.list = slices.DeleteFunc(slices.Clone(u.list), func(t *Topic) bool { return gone[t] })
}

// Usage says how busy a topic is on this node.
type Usage struct {
	ID   topics.ID
	Name string
	// Incoming is the sum of Published and Arrived in [TopicStats].
	Incoming uint64
	// Recent counts the events of the last 2 to 4 s, including those over links within the cluster.
	Recent uint64
	// Idle is roughly the time since the last event. For a topic without one, it is the time since the hub's start.
	Idle time.Duration
	// Counts is the sum over the topic's current and former receivers.
	Counts Counts
}

// EachUsage visits the topics of [Hub.Stats] in any order, and returns its Total and Incoming. It is much faster, because
// it lists nothing. Recent and Idle follow only the links from visible topics. visit must not keep its argument or call the hub.
func (h *Hub) EachUsage(visible Visible, visit func(*Usage)) (total Counts, incoming uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	period := h.period.Load()
	total, incoming = h.gone, h.goneIncoming

	var u Usage
	for _, t := range h.used.all() {
		u = Usage{ID: t.id, Name: t.name, Incoming: t.published.total.Load() + t.arrived.total.Load()}
		u.Recent = t.published.recent(period) + t.arrived.recent(period)
		last := max(t.published.period.Load(), t.arrived.period.Load())
		if t.inbound != nil {
			recent, lastLinked := t.inbound.activity(period, visible)
			u.Recent += recent
			last = max(last, lastLinked)
		}
		if u.Recent == 0 && last < period {
			u.Idle = time.Duration(period-last) * usagePeriod
		}
		incoming += u.Incoming

		if len(t.receivers) > 0 {
			for _, r := range t.receivers {
				u.Counts.add(r.currentCounts())
			}
			total.add(u.Counts)
		}
		if t.gone != nil { // h.gone includes it
			u.Counts.add(*t.gone)
		}
		visit(&u)
	}
	return total, incoming
}

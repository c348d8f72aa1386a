package delivery

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"floe/topics"
)

// Stats is a snapshot of a hub's counters.
type Stats struct {
	// Topics lists the topics that this node has used since it started, sorted by name.
	Topics []TopicStats
	// Total is the sum over all receivers, including closed ones.
	Total Counts
	// Incoming is the sum of Published and Arrived over all topics, including destroyed ones.
	Incoming uint64
}

// TopicStats holds the counters of one topic on this node.
type TopicStats struct {
	ID   topics.ID
	Name string
	// Published counts the events published on the topic through this node.
	Published uint64
	// Arrived counts the events that came over links from outside the cluster, or as RMR messages.
	Arrived uint64
	// Receivers lists the topic's subscribers and its links that leave the cluster, in order of creation.
	Receivers []ReceiverStats
	// Closed is the sum over the topic's former receivers.
	Closed Counts
	// Passed counts the events that crossed each link, keyed by the link's serial.
	Passed map[uint64]uint64
}

// ReceiverStats holds the counters of one subscriber or link on this node.
type ReceiverStats struct {
	Identity topics.Identity
	Serial   uint64
	Link     bool
	// Group is the name of a durable queue group, or empty.
	Group string
	Counts
	// QueuedBytes is the size of the waiting events, as [Limits] counts it.
	QueuedBytes int
	// SpooledBytes is the part of QueuedBytes that is in the spool.
	SpooledBytes int
	// Oldest is the age of the oldest waiting event. For a durable queue group, events in flight count too.
	Oldest time.Duration
	// State is "idle", "active", "retrying" or "removing".
	State string
	// Address is the address of the last connection attempt, or empty if there was none.
	Address string
	// LastError is the text of the last failure, or empty if there was none.
	LastError string
	// LastFailure is the time of the last failure.
	LastFailure time.Time
}

// Stats returns the hub's counters. Those of each receiver are read atomically.
func (h *Hub) Stats() Stats {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := Stats{Total: h.gone, Incoming: h.goneIncoming}
	now := h.budget.Now()
	used := slices.Clone(h.used.all())
	slices.SortFunc(used, func(a, b *Topic) int { return cmp.Compare(a.name, b.name) })
	s.Topics = slices.Grow(s.Topics, len(used))
	for _, t := range used {
		s.add(t.stats(now))
	}
	return s
}

func (s *Stats) add(t TopicStats) {
	s.Topics = append(s.Topics, t)
	s.Incoming += t.Published + t.Arrived
	for i := range t.Receivers {
		s.Total.add(t.Receivers[i].Counts)
	}
}

func (t *Topic) stats(now int64) TopicStats {
	s := TopicStats{ID: t.id, Name: t.name, Published: t.published.total.Load(), Arrived: t.arrived.total.Load()}
	if t.gone != nil {
		s.Closed = *t.gone
	}
	serials := slices.AppendSeq(make([]uint64, 0, len(t.receivers)), maps.Keys(t.receivers))
	slices.Sort(serials)
	s.Receivers = slices.Grow(s.Receivers, len(serials))
	for _, serial := range serials {
		s.Receivers = append(s.Receivers, t.receivers[serial].stats(now))
	}
	if len(t.passed) > 0 {
		s.Passed = make(map[uint64]uint64, len(t.passed))
	}
	for serial, n := range t.passed {
		s.Passed[serial] = n.total.Load()
	}
	return s
}

func (r *Receiver) stats(now int64) ReceiverStats {
	group := r.groupReport()
	r.mu.Lock()
	defer r.mu.Unlock()
	s := ReceiverStats{
		Identity: r.id, Serial: r.serial, Link: r.link, Group: r.group, Counts: r.acks.current(r.queue.Counts()),
		QueuedBytes: r.queue.Bytes(), SpooledBytes: r.queue.cursor.SpooledBytes(),
		State: r.stateName(), Address: r.address, LastFailure: r.failures.last.failed,
	}
	if at, found := r.queue.Oldest(); found {
		s.Oldest = time.Duration(max(0, now-at))
	}
	if r.group != "" && r.queue.sent != nil { // a worker may hold an event for long
		for _, sent := range r.queue.sent.entries() {
			s.Oldest = max(s.Oldest, time.Duration(now-sent.At))
		}
	}
	if r.failures.last.failure.Err != nil {
		s.LastError = r.failures.last.failure.Err.Error()
	}
	if group.Failures > 0 && r.failures.state == working {
		s.State = "retrying"
		s.LastError = group.Cause.Error()
		s.LastFailure = time.Now().Add(-group.LastFailure)
	}
	return s
}

func (r *Receiver) stateName() string {
	switch {
	case r.failures.state == waiting || r.failures.state == retrying:
		return "retrying"
	case r.failures.state == condemned:
		return "removing"
	case r.failures.state == closed:
		return "removed"
	case r.queue.Counts().Queued > 0:
		return "active"
	}
	return "idle"
}

// setLimits changes the queue's limits, and drops the events that no longer fit.
func (r *Receiver) setLimits(l Limits) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.Durable() {
		r.queue.SetLimits(l)
		r.setAlarm(true)
	}
}

// TopicStats returns one topic's part of [Hub.Stats] without visiting the other topics. It is empty if this node has
// not used the topic.
func (h *Hub) TopicStats(id topics.ID) TopicStats {
	h.mu.Lock()
	defer h.mu.Unlock()
	if t, found := h.topics.Load(id); found {
		return t.(*Topic).stats(h.budget.Now())
	}
	return TopicStats{}
}

// Total returns the Total of [Hub.Stats] without listing topics and receivers.
func (h *Hub) Total() Counts {
	h.mu.Lock()
	defer h.mu.Unlock()
	total := h.gone
	for _, r := range h.listReceivers() {
		total.add(r.currentCounts())
	}
	return total
}

// Queued counts the events of a topic's subscription or link with the given serial, or of all if that is 0.
func (h *Hub) Queued(id topics.ID, serial uint64) (events int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, t := range h.removals.handles[id] {
		if serial == 0 {
			for _, r := range t.receivers {
				events += int(r.currentCounts().Queued)
			}
		} else if r := t.receivers[serial]; r != nil {
			events += int(r.currentCounts().Queued)
		}
	}
	return events
}

func (r *Receiver) currentCounts() Counts {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.acks.current(r.queue.Counts())
}

// Package latest holds the values of the topics with the policy --latest: the last event of each operation and floe.key. Every
// node has a copy. A publish replaces the value on its own node, and the nodes pass their changes on outside the Raft log.
//
// [Store] has the values and the rules. It does no I/O and starts no goroutine, and neither do its [Feed] for an Ice subscriber or
// link, and its inlet and outlet, which are the two ends of a stream between nodes. [Exchange] runs the streams, and keeps the values
// through a stop. DESIGN.md has the argument.
package latest

import (
	"cmp"
	"hash/crc32"
	"math"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"floe/cluster/wake"
	"floe/fsm"
	"floe/topics"
)

// Config configures a [Store]. View is required.
type Config struct {
	// View returns the state of the local replica.
	View func() *fsm.View
	// Limit is the memory, in bytes, beyond which only small topics may grow. 0 means no limit.
	Limit int

	// Tests replace these.
	elapsed func() time.Duration
	era     era
	origin  origin
}

// Watcher is told of each change of the values. The calls are in the order of the changes, and never overlap each other or a call
// of [Store.Freeze]. via is what the publisher on this node has passed, or nil. A watcher must not keep the list, or change the store.
type Watcher func(t Topic, values []Value, via any)

// Store holds one node's copy of the values. It is safe for concurrent use.
type Store struct {
	config Config
	watch  Watcher
	due    wake.Signal // see FeedsDue
	// progress fires when a stream may have completed what a start or a stop waits for.
	progress wake.Broadcast

	// order is held through a change and its report to the watcher. It is taken before mu.
	order sync.Mutex
	news  []Value   // not yet reported
	runs  []newsRun // divide news

	// mu guards the rest, and the fields of feeds, inlets and outlets. Nothing else is locked while it is held.
	mu        sync.Mutex
	view      *fsm.View // while mu is held
	clusterID string
	checksum  uint32 // of clusterID
	clock     clock
	topics    map[topics.ID]*topic
	subjects  subjectTree
	changes   changes // what other nodes read
	name      []byte  // scratch
	stats     Stats
	refusals  [causes]series

	catchUpBy time.Duration // see catchingUp; 0 unless publishers wait

	role  role
	takes uint64

	inlets   map[*inlet]bool
	outlets  map[*outlet]bool
	fetching map[slotID]version
	stopping bool
	taken    bool // a node that runs on has all values of this stopping one
}

// newsRun is a number of consecutive news of one topic.
type newsRun struct {
	topic  Topic
	values int
}

// NewStore returns an empty store. Until it has an [Exchange], it behaves as a node without a leader.
func NewStore(config Config) *Store {
	if config.elapsed == nil {
		began := time.Now()
		config.elapsed = func() time.Duration { return time.Since(began) }
		config.era = era(began.UnixNano() + rand.Int64N(int64(time.Millisecond)))
		config.origin = origin(rand.Uint32())
	}
	config.Limit = cmp.Or(config.Limit, math.MaxInt)

	return &Store{
		config: config, watch: func(Topic, []Value, any) {}, due: wake.NewSignal(),
		clock:  clock{elapsed: config.elapsed, era: config.era, origin: config.origin},
		topics: map[topics.ID]*topic{}, role: role{aloneSince: math.MinInt64 / 2},
		inlets: map[*inlet]bool{}, outlets: map[*outlet]bool{}, fetching: map[slotID]version{},
	}
}

// Watch sets the watcher. Call it before the store is used.
func (s *Store) Watch(w Watcher) { s.watch = w }

// lock takes mu, and reads the view.
func (s *Store) lock() {
	s.mu.Lock()
	s.view = s.config.View()
	if s.view.ClusterID == s.clusterID {
		return
	}

	s.clusterID = s.view.ClusterID
	s.checksum = crc32.ChecksumIEEE([]byte(s.clusterID))
	for _, t := range s.topics { // their ids mean something else in another cluster
		s.drop(t)
	}
	s.endStreams()
}

func (s *Store) unlock() {
	s.view = nil
	s.mu.Unlock()
}

// beginChange locks the store for a change of values.
func (s *Store) beginChange() {
	s.order.Lock()
	s.lock()
}

// endChange reports the change to the watcher, and unlocks the store.
func (s *Store) endChange(via any) {
	s.unlock()
	defer s.order.Unlock()

	news := s.news
	for _, run := range s.runs {
		s.watch(run.topic, news[:run.values], via)
		news = news[run.values:]
	}

	const keptNews = 4096
	clear(s.news)
	s.news = s.news[:0]
	s.runs = s.runs[:0]
	if cap(s.news) > keptNews {
		s.news = nil
		s.runs = nil
	}
}

// find returns a topic that has values in its present period, or nil. It clears those of an ended period.
func (s *Store) find(id topics.ID) *topic {
	t := s.topics[id]
	if t != nil && !s.isCurrent(t) {
		s.drop(t)
		return nil
	}
	return t
}

func (s *Store) isCurrent(t *topic) bool {
	if t.checked == s.view.Index {
		return true
	}
	if name, _ := s.view.Graph.Name(t.ID); name != t.Name || s.view.LatestSince(name) != t.since {
		return false
	}

	t.checked = s.view.Index
	return true
}

// open is like find, and adds a topic that has no values yet. It returns nil if the view lacks the topic or its policy.
func (s *Store) open(id topics.ID) *topic {
	if t := s.find(id); t != nil {
		return t
	}
	name, exists := s.view.Graph.Name(id)
	since := s.view.LatestSince(name)
	if !exists || since == 0 {
		return nil
	}

	t := &topic{
		Topic: Topic{id, strings.Clone(name)}, since: since, checked: s.view.Index,
		slots: map[string]*slot{}, keys: map[string]*key{},
	}
	s.topics[id] = t
	s.subjects.add(t)
	return t
}

func (s *Store) drop(t *topic) {
	for _, slot := range t.slots {
		s.changes.remove(slot.inStore)
	}
	s.stats.Values -= len(t.slots)
	s.stats.Bytes -= t.bytes

	delete(s.topics, t.ID)
	s.subjects.remove(t, tokensOf(t))
	for id := range s.fetching {
		if id.topic == t.ID {
			delete(s.fetching, id)
		}
	}
}

// merge keeps v unless its slot has a newer value. arrived is what the sender knows of that slot's arrivals. relayed is set if v's
// origin does not have it in this topic.
func (s *Store) merge(t *topic, name []byte, v Value, arrived arrivals, relayed bool) {
	slot := t.slots[string(name)]
	formerSize := slot.size()
	isNewer := slot == nil || s.clock.compare(v.stamp, slot.value.stamp) > 0
	if slot == nil {
		slot = t.addSlot(string(name))
		s.stats.Values++
	}

	known := slot.arrivals
	slot.arrivals = known.union(arrived)
	if !isNewer {
		if slot.arrivals.digest() != known.digest() {
			s.passOn(slot, true)
		}
		return
	}

	s.countUnsent(slot)
	slot.place(v, &s.clock)
	t.bytes += slot.size() - formerSize
	s.stats.Bytes += slot.size() - formerSize
	s.passOn(slot, relayed || slot.arrivals.digest() != arrived.digest())
	s.announceFrom(slot)
}

// passOn offers a slot to the other nodes.
func (s *Store) passOn(slot *slot, relayed bool) {
	slot.relayed = relayed
	s.changes.add(slot, &slot.inStore)
	for o := range s.outlets {
		if o.wants(slot) {
			o.ready.Notify()
		}
	}
}

// announceFrom gives subscribers and links a slot's value, and then repeats the newer values of its key.
func (s *Store) announceFrom(first *slot) {
	t := first.topic
	if last := len(s.runs) - 1; last < 0 || s.runs[last].topic.ID != t.ID {
		s.runs = append(s.runs, newsRun{topic: t.Topic})
	}

	for slot := first; slot != nil; slot = slot.newer {
		t.changes.add(slot, &slot.inTopic)
		s.news = append(s.news, slot.value)
		s.runs[len(s.runs)-1].values++
	}
}

// enterEra moves the stamps of the present era onto the clock of another, whose time is now.
func (s *Store) enterEra(next era, now int64) {
	former := s.clock.era
	shift := s.clock.enter(next, now)
	s.role.aloneSince += shift

	for _, slot := range s.changes.after(0) {
		at := slot.value.stamp
		moved := stamp{era: next, time: at.time + shift, origin: at.origin}
		switch {
		case at.era == next:
			s.clock.hear(at.time)
		case at.era != former:
		case s.clock.shared: // links may have carried it, and must recognize its repeat
			slot.value.stamp = moved
		default:
			slot.value = slot.value.restamped(valueID{moved, s.checksum})
		}
	}

	for id, t := range s.topics {
		if s.find(id) == nil {
			continue
		}
		for _, k := range t.keys {
			if moved := k.sort(&s.clock); moved {
				s.announceFrom(k.slots()[0])
			}
		}
	}
	s.endStreams()
}

// Freeze calls subscribe while no value changes. A subscriber that it adds, and gives the present values, misses no change.
func (s *Store) Freeze(subscribe func()) {
	s.order.Lock()
	defer s.order.Unlock()
	subscribe()
}

// Values returns the values of a topic, in the order in which a subscriber gets them.
func (s *Store) Values(id topics.ID) []Value {
	s.lock()
	defer s.unlock()
	t := s.find(id)
	if t == nil {
		return nil
	}

	values := make([]Value, 0, len(t.slots))
	for _, slot := range t.changes.after(0) {
		values = append(values, slot.value)
	}
	return values
}

// Matching returns the topics with values whose subjects match a valid pattern.
func (s *Store) Matching(pattern string) (found []Topic) {
	s.lock()
	defer s.unlock()
	for _, t := range s.subjects.match(nil, pattern) {
		if s.find(t.ID) != nil && len(t.slots) > 0 {
			found = append(found, t.Topic)
		}
	}
	return found
}

// refresh follows a change of the view. It frees the values that have ended, and requests those that had come too early.
func (s *Store) refresh() {
	s.lock()
	defer s.unlock()
	for id := range s.topics {
		s.find(id)
	}
	for i := range s.inlets {
		i.retryEarly()
	}
	s.noteProgress()
}

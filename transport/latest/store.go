// Package latest holds the values of the topics with the policy --latest: the last event of each operation and floe.key. Every
// node has a copy. A publish replaces the value on its own node, and the nodes pass their changes on outside the Raft log.
//
// [Store] has the values and the rules. It does no I/O and starts no goroutine, and neither do its readers: a [Reader] for a NATS or
// HTTP subscriber, a [Feed] for an Ice subscriber or link, and the inlet and outlet, which are the two ends of a stream between nodes.
// [Exchange] runs the streams, and saves the values in files. DESIGN.md has the argument.
package latest

import (
	"cmp"
	"hash/crc32"
	"math"
	"math/rand/v2"
	"slices"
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
	// Limit is the memory, in bytes, beyond which only held keys and small topics may grow. 0 means no limit.
	Limit int
	// KeyOf returns the text of the named parameter of an event on a topic, or nil if its operation has no such parameter. It is
	// required once a policy has a key.
	KeyOf func(topic, parameter string, operation, encaps []byte) ([]byte, error)

	// Tests replace these.
	elapsed func() time.Duration
	era     era
	origin  origin
}

// Watcher is told that values of a topic have changed, after the store is unlocked. Its calls may overlap. via is what the
// publisher on this node has passed, or nil.
type Watcher func(t Topic, via any)

// Store holds one node's copy of the values. It is safe for concurrent use.
type Store struct {
	config Config
	watch  Watcher
	due    wake.Signal // see FeedsDue
	// progress fires when a stream may have completed what a start or a stop waits for.
	progress wake.Broadcast

	// mu guards the rest, and the fields of readers, feeds, inlets and outlets. Nothing else is locked while it is held.
	mu        sync.Mutex
	view      *fsm.View // while mu is held
	refreshed *fsm.View // only its graph and its periods; see refresh
	clusterID string
	checksum  uint32 // of clusterID
	clock     clock
	topics    map[topics.ID]*topic
	opened    []topics.ID // since the last refresh
	subjects  subjectTree
	changes   changes    // what other nodes and the disk read
	changed   []Topic    // not yet reported to the watcher
	name      []byte     // scratch
	batch     batchTaker // scratch
	wallTime  timeText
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

	journal    journal
	formerEras []stay
	crash      crash
	// lacksMajority is set from a start until the node has all values of a majority; see majority.go.
	lacksMajority bool
	withholds     bool // it has a value that it does not give out for that reason
}

// NewStore returns an empty store. Until it has an [Exchange], it behaves as a node without a leader.
func NewStore(config Config) *Store {
	if config.elapsed == nil {
		began := time.Now()
		config.elapsed = func() time.Duration { return time.Since(began) }
		config.era = era(began.UnixNano() + rand.Int64N(int64(time.Millisecond)))
		config.origin = origin(rand.Uint32())
	}
	config.Limit = cmp.Or(config.Limit, math.MaxInt/2)

	return &Store{
		config: config, watch: func(Topic, any) {}, due: wake.NewSignal(),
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

func (s *Store) unlock() { s.unlockFor(nil) }

// unlockFor releases mu, and then reports the changes that were made under it to the watcher.
func (s *Store) unlockFor(via any) {
	changed := append(make([]Topic, 0, 4), s.changed...)
	s.changed = s.changed[:0]
	s.view = nil
	s.mu.Unlock()

	for _, t := range changed {
		s.watch(t, via)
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
	if name, _ := s.view.Graph.Name(t.id); name != t.Name || s.view.LatestSince(name) != t.since {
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
		Topic: Topic{strings.Clone(name), period{id, since}}, keyedBy: s.view.PolicyOf(name).Key, checked: s.view.Index,
		slots: map[string]*slot{}, keys: map[string]*key{},
	}
	s.topics[id] = t
	s.subjects.add(t)
	if s.refreshed != nil {
		s.opened = append(s.opened, id)
	}
	return t
}

func (s *Store) drop(t *topic) {
	for _, slot := range t.slots {
		s.changes.remove(slot.inStore)
	}
	s.stats.Values -= len(t.slots)
	s.stats.Bytes -= t.bytes

	delete(s.topics, t.id)
	s.subjects.remove(t, tokensOf(t))
	for id := range s.fetching {
		if id.topic == t.id {
			delete(s.fetching, id)
		}
	}

	s.journal.noteCleared(t.period)
	*t = topic{Topic: t.Topic} // idle readers still point to it
}

// merge keeps v unless its slot has a newer value. arrived is what the sender knows of that slot's arrivals. relayed is set if v's
// origin does not have it in this topic.
func (s *Store) merge(t *topic, name []byte, v Value, arrived arrivals, relayed bool) {
	slot := t.slots[string(name)]
	formerSize := slot.size()
	isNewer := slot == nil || s.clock.compare(v.stamp, slot.value.stamp) > 0
	wasStable := slot == nil || v.stamp.era != slot.value.stamp.era || v.stamp.time-slot.value.stamp.time >= int64(stableAfter)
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
	if wasStable {
		s.journal.hurry()
	}
}

// passOn offers a slot to the other nodes and to the disk.
func (s *Store) passOn(slot *slot, relayed bool) {
	slot.relayed = relayed
	s.changes.add(slot, &slot.inStore)
	s.journal.noteChange()
	for o := range s.outlets {
		if o.wants(slot) {
			o.ready.Notify()
		}
	}
}

// announceFrom gives subscribers and links a slot's value, and then repeats the newer values of its key.
func (s *Store) announceFrom(first *slot) {
	t := first.topic
	for slot := first; slot != nil; slot = slot.newer {
		if slot != first {
			slot.value.Publisher = 0 // its own publisher needs the repeat too
		}
		if s.mayGive(slot) {
			t.changes.add(slot, &slot.inTopic)
		} else {
			s.withholds = true
		}
	}

	if last := len(s.changed) - 1; last < 0 || s.changed[last].period != t.period {
		s.changed = append(s.changed, t.Topic)
	}
}

// Values returns the values of a topic that subscribers may get, in the order of their last change.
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
		if s.find(t.id) != nil && len(t.slots) > 0 {
			found = append(found, t.Topic)
		}
	}
	return found
}

// Holding returns the topic with that id, if it has values.
func (s *Store) Holding(id topics.ID) (_ Topic, hasValues bool) {
	s.lock()
	defer s.unlock()
	if t := s.find(id); t != nil && len(t.slots) > 0 {
		return t.Topic, true
	}
	return Topic{}, false
}

// refresh follows a change of the view. It frees the values that have ended, and requests those that had come too early.
func (s *Store) refresh() {
	s.lock()
	defer s.unlock()
	s.dropEnded()
	for i := range s.inlets {
		i.retryEarly()
	}
	s.noteProgress()
}

// dropEnded visits all topics only if the policies have changed.
func (s *Store) dropEnded() {
	former := s.refreshed
	s.refreshed = &fsm.View{Graph: s.view.Graph, LatestPeriods: s.view.LatestPeriods}
	samePeriods := former != nil && slices.Equal(former.LatestPeriods, s.view.LatestPeriods)
	if !samePeriods {
		s.journal.hurry() // the files may have to begin or end
	}

	if samePeriods && len(s.topics) > 0 {
		s.view.Graph.Compare(former.Graph, func(id topics.ID) { s.find(id) })
		for _, id := range s.opened { // a topic that has come and gone is in neither graph
			s.find(id)
		}
	} else {
		for id := range s.topics {
			s.find(id)
		}
	}
	s.opened = nil
}

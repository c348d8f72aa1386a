package latest

import (
	"slices"
	"time"

	"floe/topics"
)

// duty is which values a node sends to Ice subscribers and links.
type duty int

const (
	// alone is a node without a leader. It sends only its own new values, because its copy of the others may be outdated.
	alone duty = iota
	following
	leading
)

// role is a node's duty, and since when it has had it.
type role struct {
	duty duty
	term uint64
	// round rises whenever all feeds begin again.
	round uint64
	// aloneSince is the time of the last contact with a leader.
	aloneSince int64
}

// Lead makes a store without an [Exchange] act as the leader's.
func (s *Store) Lead() { s.setRole(leading, 1, 0) }

// setRole follows Raft. withoutLeader is how long ago the node has last heard a leader.
func (s *Store) setRole(next duty, term uint64, withoutLeader time.Duration) {
	s.lock()
	defer s.unlock()
	former := s.role
	if next == former.duty && (next != leading || term == former.term) {
		return
	}

	s.role = role{duty: next, term: term, round: former.round, aloneSince: s.clock.now() - int64(withoutLeader)}
	s.repeatAll()
	if former.duty == leading { // it may have sent old values after its successor's
		s.requestRepeat(receiverID{})
	}
}

// receiverID names an Ice subscriber or a link. The zero value stands for all.
type receiverID struct {
	topic  topics.ID
	serial uint64
}

// Repeat has the leader send all values again to the subscription or link with that serial.
func (s *Store) Repeat(id topics.ID, serial uint64) {
	s.lock()
	defer s.unlock()
	s.requestRepeat(receiverID{id, serial})
}

// requestRepeat tells every node, because any may be the leader. A node that is not connected repeats all once it is.
func (s *Store) requestRepeat(r receiverID) {
	s.repeat(r)
	for o := range s.outlets {
		o.repeats[r] = true
		o.ready.Notify()
	}
}

// repeat does its part only on the leader. A later leader begins with all values anyway.
func (s *Store) repeat(r receiverID) {
	if s.role.duty != leading {
		return
	}
	if r == (receiverID{}) {
		s.repeatAll()
		return
	}

	if t := s.find(r.topic); t != nil {
		if t.repeats == nil {
			t.repeats = map[uint64]bool{}
		}
		t.repeats[r.serial] = true
		s.due.Notify()
	}
}

func (s *Store) repeatAll() {
	s.role.round++
	for _, t := range s.topics {
		t.repeats = nil
	}
	s.due.Notify()
}

// FeedsDue returns a signal for one reader. It means that feeds may have values to send, although the watcher was told of no change.
func (s *Store) FeedsDue() <-chan struct{} { return s.due }

// Leads reports whether this node is the leader.
func (s *Store) Leads() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.role.duty == leading
}

// Sends reports whether this node's feeds may have values: it is the leader, or has none.
func (s *Store) Sends() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.role.duty != following
}

// Feed is the place of one Ice subscriber or link in the values of its topic. Its user takes some values, and takes no more until
// they are answered. A slow receiver thus skips what is replaced meanwhile.
type Feed struct {
	store  *Store
	id     receiverID
	isLink bool
	cost   int32 // of a link

	topic  *topic
	round  uint64
	cursor cursor
	taking feedTaker // the last take
}

// SubscriberFeed returns the feed of the subscription with that serial.
func (s *Store) SubscriberFeed(id topics.ID, serial uint64) *Feed {
	return &Feed{store: s, id: receiverID{id, serial}}
}

// LinkFeed returns the feed of a link that leaves the cluster. Its user must call [Feed.SetCost].
func (s *Store) LinkFeed(id topics.ID, serial uint64) *Feed {
	return &Feed{store: s, id: receiverID{id, serial}, isLink: true}
}

// SetCost sets the cost of a link. Values that only the new cost passes are sent too.
func (f *Feed) SetCost(cost int32) {
	f.store.mu.Lock()
	defer f.store.mu.Unlock()
	if cost != f.cost {
		f.cost = cost
		f.topic = nil
	}
}

// follow begins a new round if one is due, and reports whether this node has values for the receiver.
func (f *Feed) follow() bool {
	s := f.store
	t := s.find(f.id.topic)
	if t == nil || s.role.duty == following {
		f.topic = nil
		f.cursor = cursor{}
		f.taking = feedTaker{}
		return false
	}

	if t != f.topic {
		f.cursor = cursor{position: t.changes.end, after: t.changes.end}
		f.taking = feedTaker{}
	}
	if t != f.topic || f.round != s.role.round || t.repeats[f.id.serial] {
		delete(t.repeats, f.id.serial)
		f.topic = t
		f.round = s.role.round
		f.cursor.beginRepeat(t)
	}
	return true
}

func (f *Feed) carries(v *Value) bool {
	s := f.store
	if s.role.duty == alone && (v.stamp.origin != s.clock.origin || v.stamp.time < s.role.aloneSince) {
		return false
	}
	return !f.isLink || v.Crosses(f.cost)
}

// More reports whether Take would return a value.
func (f *Feed) More() bool {
	f.store.lock()
	defer f.store.unlock()
	return f.follow() && f.cursor.hasMore(f.topic, f.carries)
}

// Take returns the next values that the receiver lacks: at most maxValues, with at most maxBytes unless there is only one. A
// subscriber gets only one of each key, because it may run concurrent calls in any order.
func (f *Feed) Take(maxValues, maxBytes int) []Value {
	values, restored := f.take(maxValues, maxBytes)
	for _, i := range restored {
		values[i].Tail = markedRestored(values[i].Tail)
	}
	return values
}

// take also returns the indexes of the values that need restoredEntry.
func (f *Feed) take(maxValues, maxBytes int) (values []Value, restored []int) {
	s := f.store
	s.lock()
	defer s.unlock()
	if !f.follow() {
		return nil, nil
	}

	s.takes++
	f.taking = feedTaker{feed: f, slots: f.taking.slots[:0], valuesLeft: maxValues, bytesLeft: maxBytes}
	c := &f.cursor
	if len(c.keys) > 0 { // the rest of a sweep may have nothing, so another one can follow
		c.read(&f.taking)
	}
	if len(c.keys) == 0 {
		s.stats.SkippedForReceivers += c.skipped()
		c.beginSweep(f.topic)
		c.read(&f.taking)
	}
	s.stats.SkippedForReceivers += c.skipped()

	values = slices.Grow(values, len(f.taking.slots))
	for i, slot := range f.taking.slots {
		values = append(values, slot.value)
		if f.marks(&slot.value) {
			restored = append(restored, i)
		}
	}
	return values, restored
}

// marks reports whether the receiver is to learn that a value has come from a file.
func (f *Feed) marks(v *Value) bool {
	return f.isLink && (v.restored || v.stamp.era != f.store.clock.era)
}

// feedTaker is the [taker] of [Feed.Take].
type feedTaker struct {
	feed                  *Feed
	slots                 []*slot
	valuesLeft, bytesLeft int
}

func (t *feedTaker) wants(v *Value) bool { return t.feed.carries(v) }
func (t *feedTaker) admits(k *key) bool  { return t.feed.isLink || k.take != t.feed.store.takes }
func (t *feedTaker) isFull() bool        { return t.valuesLeft <= 0 || len(t.slots) > 0 && t.bytesLeft <= 0 }

func (t *feedTaker) take(s *slot) bool {
	t.bytesLeft -= len(s.value.Tail)
	if t.feed.marks(&s.value) {
		t.bytesLeft -= restoredSize
	}
	if t.valuesLeft <= 0 || len(t.slots) > 0 && t.bytesLeft < 0 {
		return false
	}

	s.key.take = t.feed.store.takes
	t.slots = append(t.slots, s)
	t.valuesLeft--
	return true
}

// Unanswered reports that the receiver may lack values of the last take. The next one has them, or what has replaced them.
func (f *Feed) Unanswered() {
	f.store.mu.Lock()
	defer f.store.mu.Unlock()
	f.cursor.pending = append(f.cursor.pending, f.taking.slots...)
	f.taking.slots = f.taking.slots[:0]
}

// Restart reports that the receiver may have lost all values.
func (f *Feed) Restart() {
	f.store.mu.Lock()
	defer f.store.mu.Unlock()
	f.topic = nil
}

// Settled reports that no value of the last take is in flight any more. Unless this node leads, they may have followed newer ones
// from the leader, which therefore repeats its own.
func (f *Feed) Settled() {
	f.store.lock()
	defer f.store.unlock()
	if f.store.role.duty != leading {
		f.store.requestRepeat(f.id)
	}
}

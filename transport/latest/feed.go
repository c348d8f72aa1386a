package latest

import (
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

	topic *topic
	round uint64
	// sent is the position up to which values were taken, and answered the one before the last take.
	sent, answered uint64
	// began is the end of the changes when the round began. Only later gaps are skips.
	began uint64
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
		return false
	}

	if t != f.topic || f.round != s.role.round || t.repeats[f.id.serial] {
		delete(t.repeats, f.id.serial)
		f.topic = t
		f.round = s.role.round
		f.sent = 0
		f.answered = 0
		f.began = t.changes.end
	}
	return true
}

func (f *Feed) carries(v *Value) bool {
	s := f.store
	if s.role.duty == alone && (v.stamp.origin != s.clock.origin || v.stamp.time < s.role.aloneSince) {
		return false
	}
	return !f.isLink || v.crosses(f.cost)
}

// pass moves the feed to a position.
func (f *Feed) pass(position uint64) {
	if from := max(f.sent, f.began); position > from {
		f.store.stats.SkippedForReceivers += position - from - 1
	}
	f.sent = position
}

// More reports whether Take would return a value.
func (f *Feed) More() bool {
	f.store.lock()
	defer f.store.unlock()
	if !f.follow() {
		return false
	}

	for position, slot := range f.topic.changes.after(f.sent) {
		if f.carries(&slot.value) {
			return true
		}
		f.pass(position)
	}
	return false
}

// Take returns the next values that the receiver lacks: at most maxValues, with at most maxBytes unless there is only one. A
// subscriber gets only one of each key, because it may run concurrent calls in any order.
func (f *Feed) Take(maxValues, maxBytes int) (values []Value) {
	s := f.store
	s.lock()
	defer s.unlock()
	if !f.follow() {
		return nil
	}

	s.takes++
	f.answered = f.sent
	for position, slot := range f.topic.changes.after(f.sent) {
		if f.carries(&slot.value) {
			maxBytes -= len(slot.value.Tail)
			isFull := len(values) >= maxValues || len(values) > 0 && maxBytes < 0
			if isFull || !f.isLink && slot.key.take == s.takes {
				break
			}
			slot.key.take = s.takes
			values = append(values, slot.value)
		}
		f.pass(position)
	}
	return values
}

// Unanswered reports that the receiver may lack values of the last take. The next one has them, or what has replaced them.
func (f *Feed) Unanswered() {
	f.store.mu.Lock()
	defer f.store.mu.Unlock()
	f.began = max(f.began, f.sent) // those gaps are counted
	f.sent = f.answered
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

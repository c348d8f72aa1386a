package latest

import (
	"errors"
	"fmt"
	"slices"

	"github.com/dustin/go-humanize"

	"floe/topics"
	"floe/transport/ice/proto"
)

// The refusals of a publish wrap one of these. The topic then keeps the value that it had.
var (
	// ErrFull means that the values have used their memory.
	ErrFull = errors.New("the memory for latest values is full")
	// ErrTooLarge means that the value would not fit in a message to an Ice subscriber or a link.
	ErrTooLarge = errors.New("the event is too large for a latest value")
	// ErrOutdated means that the event may have waited while the node was frozen.
	ErrOutdated = errors.New("this node was frozen, and another has a value for the event's key from that time or later; " +
		"publish it again if it is current")
)

// ErrNoValue means that the event is not kept, although nothing is wrong: it only checks a proxy, it repeats what a link has brought
// before, or its topic has just lost the policy.
var ErrNoValue = errors.New("the event is no new value")

// smallTopic is the size up to which a topic may grow although the memory is full. Another topic's keys thus never block a
// small state.
const smallTopic = 64 << 10

// Put makes an event the value of its operation and key, and returns that value. It does not keep ev.Tail, which must be well-formed.
// via is passed to the watcher. It waits only just after the node was frozen, for at most a second.
func (s *Store) Put(id topics.ID, ev Value, via any) (Value, error) {
	parts, err := proto.ParseTail(ev.Tail)
	if err != nil {
		return Value{}, fmt.Errorf("parse the event: %w", err)
	}

	if ev.Linked {
		s.beginChange()
	} else {
		s.beginPublish()
	}
	defer s.endChange(via)

	t := s.open(id)
	if t == nil || isObjectOperation(parts.Operation) {
		return Value{}, ErrNoValue
	}
	s.name = appendName(s.name[:0], &parts)
	slot := t.slots[string(s.name)]

	var arrived arrivals
	if slot != nil {
		arrived = slot.arrivals
	}
	if ev.Linked {
		ev.source = idOf(parts.Context)
	}
	fromValue := ev.source != valueID{}
	if fromValue && slot != nil && slot.isRepeat(ev.source) {
		return Value{}, ErrNoValue
	}
	if fromValue {
		arrived = arrived.union(arrivals{ev.source.stamp})
	}

	v := ev.stamped(&parts, s.nextID())
	if !v.Linked && s.isOutdated(t, slot, v.stamp) { // a link cannot be told, so its event just loses
		return Value{}, s.refuse(t.Name, Outdated, ErrOutdated)
	}
	if err := s.checkRoom(t, slot, v); err != nil {
		return Value{}, err
	}

	s.merge(t, s.name, v, arrived, false)
	if fromValue {
		s.keepOrderOfSource(t.slots[string(s.name)], v)
	}
	return v, nil
}

func (s *Store) nextID() valueID { return valueID{s.clock.next(), s.checksum} }

// isRepeat reports whether a value from another cluster brings nothing new. Only that cluster can order two of its eras, so between
// those the later arrival holds.
func (s *slot) isRepeat(id valueID) bool {
	if s.value.mayBeBacklog() || s.key.newest.value.mayBeBacklog() {
		return false
	}

	held := s.value.source
	if held.cluster == id.cluster && held != (valueID{}) {
		return held.era == id.era && held.compareInEra(id.stamp) >= 0
	}
	return s.arrivals.covers(id.stamp)
}

// checkRoom returns a refusal unless v, whose name is s.name, may replace the value of slot. slot may be nil.
func (s *Store) checkRoom(t *topic, slot *slot, v Value) error {
	growth := sizeOf(len(s.name), len(v.Tail)) - slot.size()
	if growth <= 0 || s.stats.Bytes <= s.config.Limit-growth || t.bytes+growth <= smallTopic {
		return nil
	}
	return s.refuse(t.Name, Full, fmt.Errorf("%w: the limit is %s, a quarter of --queue-memory", ErrFull, humanize.IBytes(uint64(s.config.Limit))))
}

// keepOrderOfSource follows a value from another cluster. The values of its key that are newer there, but have arrived before it,
// become newer here too. The link repeats them, but a repeat is ignored.
func (s *Store) keepOrderOfSource(arrived *slot, v Value) {
	if arrived.older == nil {
		return
	}
	newerThere := slices.DeleteFunc(arrived.key.slots(), func(other *slot) bool {
		source := other.value.source
		return source.era != v.source.era || source.compareInEra(v.source.stamp) <= 0
	})

	for _, other := range newerThere {
		s.merge(other.topic, []byte(other.name), other.value.restamped(s.nextID()), other.arrivals, false)
	}
}

// RefuseTooLarge records and returns the refusal of an event whose tail is longer than a receiver's limit.
func (s *Store) RefuseTooLarge(topic string, size, limit int) error {
	s.lock()
	defer s.unlock()
	return s.refuse(topic, TooLarge, fmt.Errorf("%w: it has %d bytes, and the limit is %d (--message-size-max)", ErrTooLarge, size, limit))
}

// CopyAll is [Store.Copy] for the values that a new link with that cost carries.
func (s *Store) CopyAll(from, to topics.ID, cost int32) {
	s.Copy(to, nil, slices.DeleteFunc(s.Values(from), func(v Value) bool { return !v.crosses(cost) })...)
}

// Copy gives a topic the values of another topic of this cluster, over a link. They keep their stamps, so both topics end on the
// same value, and a second copy changes nothing. Only the status tells of a refusal.
func (s *Store) Copy(id topics.ID, via any, values ...Value) {
	s.beginChange()
	defer s.endChange(via)
	t := s.open(id)
	if t == nil {
		return
	}

	for _, v := range values {
		parts, _ := proto.ParseTail(v.Tail) // the store has parsed it before
		s.name = appendName(s.name[:0], &parts)
		v.Linked = true
		if s.checkRoom(t, t.slots[string(s.name)], v) == nil {
			s.merge(t, s.name, v, nil, v.stamp.origin != s.clock.origin)
		}
	}
}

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
	// ErrNoKey means that the policy takes the key from a parameter, and the Slice definitions do not explain the event.
	ErrNoKey = errors.New("the event has no floe.key, and the policy's --key cannot be read from it")
	// ErrOutdated means that the event may have waited while the node was frozen.
	ErrOutdated = errors.New("this node was frozen, and another has a value for the event's key from that time or later; " +
		"publish it again if it is current")
)

// ErrNoValue means that the event is not kept, although nothing is wrong: it only checks a proxy, it repeats what a link has brought
// before, or its topic has just lost the policy or changed its key.
var ErrNoValue = errors.New("the event is no new value")

// Beyond the limit, the memory has a reserve of the same size. It keeps a flood of new keys from blocking the states that exist.
const (
	// smallTopic is the size up to which a topic may use the reserve for new keys.
	smallTopic = 64 << 10
	// smallUpdate is the size up to which a value of a held key is accepted even beyond the reserve. An event of 512 bytes stays below it
	// with a key and the entries that floe adds.
	smallUpdate = 1200
	// usualOperations is the number of operations up to which that includes a new operation. Their number has no other limit.
	usualOperations = 64
)

// checkedSize is the length of a tail from which a value must be shown to fit in a message.
const checkedSize = 512

// Target is a topic as a publisher has found it in its view.
type Target struct {
	ID   topics.ID
	Name string
	// Key is that of its policy.
	Key string
	// Limit is nil if the event's size is not to be checked.
	Limit SizeLimit
}

// SizeLimit is the receivers of a topic.
type SizeLimit interface {
	// MaxTail returns the length of the longest event with a cost that all of them can take, with [Overhead].
	MaxTail(cost int32) int
}

// Put makes an event the value of its operation and key, and returns that value. It does not keep ev.Tail, which must be well-formed.
// via is passed to the watcher. It waits only just after the node was frozen, for at most a second.
func (s *Store) Put(to Target, ev Value, via any) (Value, error) {
	parts, err := s.prepare(to, &ev)
	if err != nil {
		return Value{}, err
	}

	if ev.Linked {
		s.lock()
	} else {
		s.lockForPublish()
	}
	defer s.unlockFor(via)

	t := s.openTarget(to)
	if t == nil {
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
	restored := fromValue && hasEntry(&parts, restoredEntry)
	if fromValue && slot != nil && slot.isRepeat(ev.source, restored) {
		return Value{}, ErrNoValue
	}
	if fromValue {
		arrived = arrived.union(arrivals{ev.source.stamp})
	}

	var published []byte
	if !fromValue && !hasEntry(&parts, timeEntry) {
		published = s.wallTime.now()
	}
	v := ev.stamped(&parts, s.nextID(), published)
	if !v.Linked && s.isOutdated(t, slot, v.stamp) { // a link cannot be told, so its event just loses
		return Value{}, s.refuse(t.Name, Outdated, ErrOutdated)
	}
	if err := s.checkRoom(t, slot, v); err != nil {
		return Value{}, err
	}

	s.merge(t, s.name, v, arrived, false)
	if fromValue {
		s.keepOrderOfSource(t.slots[string(s.name)], v.source, restored)
	}
	return v, nil
}

// prepare gives an event its key and checks its size, and returns its parts. The store must not be locked.
func (s *Store) prepare(to Target, ev *Value) (proto.Event, error) {
	parts, err := proto.ParseTail(ev.Tail)
	if err != nil {
		return parts, fmt.Errorf("parse the event: %w", err)
	}
	if isObjectOperation(parts.Operation) {
		return parts, ErrNoValue
	}

	if to.Key != "" && !hasEntry(&parts, keyEntry) {
		key, err := s.config.KeyOf(to.Name, to.Key, parts.Operation, parts.Encaps)
		if err != nil {
			return parts, s.lockAndRefuse(to.Name, NoKey, fmt.Errorf("%w: %w", ErrNoKey, err))
		}
		if len(key) > 0 {
			ev.Tail = withEntries(&parts, entry{keyEntry, key})
			parts, _ = proto.ParseTail(ev.Tail) // it is well-formed
		}
	}

	if size := len(ev.Tail); size > checkedSize && to.Limit != nil {
		if limit := to.Limit.MaxTail(ev.Cost); size > limit {
			err := fmt.Errorf("%w: it has %d bytes, and the limit is %d (--message-size-max)", ErrTooLarge, size, limit)
			return parts, s.lockAndRefuse(to.Name, TooLarge, err)
		}
	}
	return parts, nil
}

func hasEntry(parts *proto.Event, name string) bool {
	_, found := parts.Context.Lookup(name)
	return found
}

// openTarget is like open. It also returns nil if the policy's key has just changed: the event then counts as one of those that
// the change has cleared.
func (s *Store) openTarget(to Target) *topic {
	if t := s.open(to.ID); t != nil && t.keyedBy == to.Key {
		return t
	}
	return nil
}

func (s *Store) nextID() valueID { return valueID{s.clock.next(), s.checksum} }

// isRepeat reports whether a value from another cluster brings nothing new. Only that cluster can order two of its eras, so between
// those the later arrival holds. The exception is a restored value: its cluster may have lost a newer one that the link had carried.
func (s *slot) isRepeat(id valueID, restored bool) bool {
	if s.value.mayBeBacklog() || s.key.newest.value.mayBeBacklog() {
		return false
	}

	held := s.value.source
	switch {
	case held.cluster != id.cluster || held == valueID{}:
		return s.arrivals.covers(id.stamp) || restored && s.arrivals.hasLater(id.stamp)
	case held.era == id.era:
		return held.compareInEra(id.stamp) >= 0
	}
	return restored && held.compareEnded(id.stamp) > 0
}

// checkRoom returns a refusal unless v, whose name is s.name, may replace the value of slot. slot may be nil.
func (s *Store) checkRoom(t *topic, slot *slot, v Value) error {
	growth := sizeOf(len(s.name), len(v.Tail)) - slot.size()
	if growth <= 0 || s.stats.Bytes+growth <= s.config.Limit {
		return nil
	}

	k := t.keys[keyOfName(string(s.name))]
	if k != nil && len(v.Tail) <= smallUpdate && (slot != nil || k.operations < usualOperations) {
		return nil
	}
	if (k != nil || t.bytes+growth <= smallTopic) && s.stats.Bytes+growth <= 2*s.config.Limit {
		return nil
	}
	return s.refuse(t.Name, Full, fmt.Errorf("%w: the limit is %s, a quarter of --queue-memory", ErrFull, humanize.IBytes(uint64(s.config.Limit))))
}

// keepOrderOfSource follows a value from another cluster. The values of its key that are newer there, but have arrived before it,
// become newer here too. The link repeats them, but a repeat is ignored.
func (s *Store) keepOrderOfSource(arrived *slot, id valueID, restored bool) {
	if arrived.older == nil {
		return
	}
	newerThere := slices.DeleteFunc(arrived.key.slots(), func(other *slot) bool {
		source := other.value.source
		isComparable := source.era == id.era || restored && source.cluster == id.cluster
		return !isComparable || source.compareEnded(id.stamp) <= 0
	})

	for _, other := range newerThere {
		s.merge(other.topic, []byte(other.name), other.value.restamped(s.nextID()), other.arrivals, false)
	}
}

// Copy gives a topic a value of another topic of this cluster, over a link. It keeps its stamp, so both topics end on the same
// value, and a second copy changes nothing. Only the status tells of a refusal.
func (s *Store) Copy(to Target, v Value, via any) {
	parts, err := s.prepare(to, &v)
	if err != nil {
		return
	}

	s.lock()
	defer s.unlockFor(via)
	t := s.openTarget(to)
	if t == nil {
		return
	}

	s.name = appendName(s.name[:0], &parts)
	slot := t.slots[string(s.name)]
	if slot != nil && s.clock.compare(v.stamp, slot.value.stamp) <= 0 {
		return
	}
	v.Linked = true
	if s.checkRoom(t, slot, v) == nil {
		s.merge(t, s.name, v, nil, v.stamp.origin != s.clock.origin)
	}
}

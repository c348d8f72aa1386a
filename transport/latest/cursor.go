package latest

import (
	"cmp"
	"slices"
)

// cursor is the place of a subscriber or link in the values of one topic.
//
// It reads in sweeps. A sweep has the keys that have changed since the previous one began, and visits each of them once. A visit
// takes the changed operations of its key in order, with the values that they have by then. A key that changes all the time thus
// has its turn like any other, although it is always the last in the list of changes.
type cursor struct {
	// position is the end of the topic's changes when the last sweep began, and after its end when the one before did.
	position, after uint64
	keys            []*key // that the sweep has yet to visit
	buffer          []*key // for the keys of the next sweep
	// ahead has the keys whose visit has also taken changes beyond position, with the last of those.
	ahead map[*key]uint64

	// repeats has the keys that are to be visited with all their operations, by their index. They alternate with those of the sweep.
	repeats     []*key
	repeatsNext bool
	// repeatedEarly has those of them that the sweep has reached first, and has taken with all their operations.
	repeatedEarly map[*key]bool

	// pending has the slots of visits that did not fit into a take.
	pending []*slot
	// unread is the number of changes up to position, minus that of the values that visits have found.
	unread int
}

// taker receives the values of one take.
type taker interface {
	// wants reports whether the receiver gets a value at all.
	wants(v *Value) bool
	// admits reports whether this take may have a further value of a key.
	admits(k *key) bool
	// take returns false, and takes nothing, if the take is full.
	take(s *slot) bool
	isFull() bool
}

// A sweep lists its keys if they are few. Otherwise it goes through the topic's own list, which costs a reader no memory.
const (
	fewKeys  = 1024
	fewShare = 16
)

// keysChangedAfter returns at least the keys that have changed after a position. It may append them to buffer.
func (t *topic) keysChangedAfter(position uint64, buffer *[]*key) []*key {
	if t.changes.countAfter(position) > max(fewKeys, len(t.keyList)/fewShare) {
		return t.keyList
	}

	keys := (*buffer)[:0]
	for _, s := range t.changes.after(position) {
		if s.older == nil || s.older.inTopic <= position {
			keys = append(keys, s.key)
		}
	}
	*buffer = keys
	return keys
}

// beginSweep begins the next sweep. The previous one must have visited all its keys.
func (c *cursor) beginSweep(t *topic) {
	c.keys = t.keysChangedAfter(c.position, &c.buffer)
	if c.position > 0 { // what precedes a first sweep was not skipped
		c.unread += int(t.changes.end - c.position)
	}
	c.after = c.position
	c.position = t.changes.end
}

// beginRepeat has the cursor take all values again.
func (c *cursor) beginRepeat(t *topic) {
	c.repeats = t.keyList
	c.repeatedEarly = nil
}

// awaitsRepeat reports whether a key has yet to be taken with all its operations.
func (c *cursor) awaitsRepeat(k *key) bool {
	return len(c.repeats) > 0 && c.repeats[0].index <= k.index && k.index <= c.repeats[len(c.repeats)-1].index && !c.repeatedEarly[k]
}

// passRepeat moves on to the next key of the repeat.
func (c *cursor) passRepeat() {
	delete(c.repeatedEarly, c.repeats[0])
	c.repeats = c.repeats[1:]
}

// skipped returns the number of values that were replaced before their visit, since its last call.
func (c *cursor) skipped() uint64 {
	if len(c.keys) > 0 || c.unread <= 0 {
		return 0
	}

	count := c.unread
	c.unread = 0
	return uint64(count)
}

// isSweeping reports whether the sweep or a repeat may have further values.
func (c *cursor) isSweeping() bool { return len(c.keys)+len(c.repeats)+len(c.pending) > 0 }

// read gives values to a taker until that is full, or the sweep and the repeat have no more that it admits.
func (c *cursor) read(to taker) {
	slices.SortFunc(c.pending, func(a, b *slot) int { return cmp.Compare(a.inTopic, b.inTopic) })
	c.pending = slices.Compact(c.pending)
	c.offerPending(0, to)

	for !to.isFull() {
		sweeps := len(c.keys) > 0 && to.admits(c.keys[0])
		repeats := len(c.repeats) > 0 && to.admits(c.repeats[0])
		first := len(c.pending)
		switch {
		case repeats && (c.repeatsNext || !sweeps):
			c.visitRepeat()
			c.repeatsNext = c.repeatsNext && len(c.pending) == first
		case sweeps:
			c.visit()
			c.repeatsNext = len(c.pending) > first
		default:
			return
		}
		c.offerPending(first, to)
	}
}

// visit makes the changed slots of the sweep's next key pending.
func (c *cursor) visit() {
	k := c.keys[0]
	c.keys = c.keys[1:]
	after := c.seen(k)
	if k.newest.inTopic > after && c.awaitsRepeat(k) { // or else the repeat would later give an older operation again
		after = 0
		if c.repeatedEarly == nil {
			c.repeatedEarly = map[*key]bool{}
		}
		c.repeatedEarly[k] = true
	}

	c.addPending(k, after)
	if k.newest.inTopic > c.position {
		c.noteAhead(k)
	} else {
		delete(c.ahead, k)
	}
}

func (c *cursor) visitRepeat() {
	k := c.repeats[0]
	if c.awaitsRepeat(k) {
		c.addPending(k, 0)
		if k.newest.inTopic > c.position {
			c.noteAhead(k)
		}
	}
	c.passRepeat()
}

// addPending adds the slots of a key that have changed after a position.
func (c *cursor) addPending(k *key, after uint64) {
	first := len(c.pending)
	c.pending = k.appendChanged(c.pending, after)

	counted := cmp.Or(c.seen(k), c.position) // see beginSweep
	for _, s := range c.pending[first:] {
		if s.inTopic > counted {
			c.unread--
		}
	}
}

// seen returns the position up to which earlier sweeps have taken the changes of a key.
func (c *cursor) seen(k *key) uint64 { return max(c.after, c.ahead[k]) }

func (c *cursor) noteAhead(k *key) {
	if c.ahead == nil {
		c.ahead = map[*key]uint64{}
	}
	c.ahead[k] = k.newest.inTopic
}

// offerPending offers the pending slots from an index on, and keeps those that the taker does not take now.
func (c *cursor) offerPending(first int, to taker) {
	kept := slices.DeleteFunc(c.pending[first:], func(s *slot) bool {
		return !to.wants(&s.value) || to.admits(s.key) && to.take(s)
	})
	c.pending = c.pending[:first+len(kept)]
}

// hasMore reports whether read would give a value, after the next sweep has begun if necessary. It passes the keys that have none.
func (c *cursor) hasMore(t *topic, wants func(*Value) bool) bool {
	anyWanted := func(k *key, after uint64) bool {
		for s := k.newest; s != nil && s.inTopic > after; s = s.older {
			if wants(&s.value) {
				return true
			}
		}
		return false
	}

	c.pending = slices.DeleteFunc(c.pending, func(s *slot) bool { return !wants(&s.value) })
	for len(c.repeats) > 0 && !(c.awaitsRepeat(c.repeats[0]) && anyWanted(c.repeats[0], 0)) {
		c.passRepeat()
	}
	if len(c.pending)+len(c.repeats) > 0 {
		return true
	}

	for len(c.keys) > 0 || c.position < t.changes.end {
		if len(c.keys) == 0 {
			c.beginSweep(t)
			continue
		}
		if anyWanted(c.keys[0], c.seen(c.keys[0])) {
			return true
		}
		c.visit()
		c.pending = c.pending[:0]
	}
	return false
}

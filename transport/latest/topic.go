package latest

import (
	"slices"
	"strconv"
	"unicode/utf8"

	"floe/topics"
)

// period is the time for which one topic has had the policy without interruption. A value is valid only in its period.
type period struct {
	id    topics.ID
	since uint64 // see fsm.View.LatestSince
}

// Topic names a topic that has values. It differs from that of the same topic before its values were cleared.
type Topic struct {
	Name string
	period
}

// ID returns the topic's id.
func (t Topic) ID() topics.ID { return t.id }

// topic holds the values of one topic, for one period of its policy.
type topic struct {
	Topic
	keyedBy string // see fsm.Policy.Key
	checked uint64 // the index of the last view that had the topic and that period

	slots   map[string]*slot // by name
	keys    map[string]*key
	keyList []*key  // in the order of their creation; it only grows, so readers share it
	sorted  []*key  // the first of keyList by their text; see sortedKeys
	changes changes // what subscribers and links read
	bytes   int

	// repeats has the serials of the receivers that are to get all values again.
	repeats map[uint64]bool
}

// slot holds the value of one operation and key.
type slot struct {
	topic *topic
	name  string // see appendName
	key   *key
	// older and newer are its neighbours among the slots of its key.
	older, newer *slot

	value    Value
	arrivals arrivals
	// relayed is set if the value's origin cannot give other nodes what this slot has.
	relayed bool

	// inTopic and inStore are its positions in the two lists of changes. inTopic is 0 while the value is withheld.
	inTopic, inStore uint64
}

// key has the slots of one floe.key, in the order of their stamps.
type key struct {
	text       string // the key, in quotes and escaped unless it is UTF-8
	index      int    // in topic.keyList
	newest     *slot
	operations int
	take       uint64 // the last call of Feed.Take that has returned one of them
}

func newKey(text string, index int) *key {
	if !utf8.ValidString(text) {
		text = strconv.Quote(text)
	}
	return &key{text: text, index: index}
}

// slotOverhead is about the memory of a slot, besides its name and its tail.
const slotOverhead = 416

func sizeOf(name, tail int) int { return slotOverhead + name + tail }

func (s *slot) size() int {
	if s == nil {
		return 0
	}
	return sizeOf(len(s.name), len(s.value.Tail))
}

// addSlot adds a slot, to which the caller must give a value with place.
func (t *topic) addSlot(name string) *slot {
	text := keyOfName(name)
	if t.keys[text] == nil {
		t.keys[text] = newKey(text, len(t.keyList))
		t.keyList = append(t.keyList, t.keys[text])
	}

	s := &slot{topic: t, name: name, key: t.keys[text]}
	s.key.operations++
	t.slots[name] = s
	return s
}

// place gives a slot a value, and moves it to its place among those of its key.
func (s *slot) place(v Value, c *clock) {
	if s.older != nil {
		s.older.newer = s.newer
	}
	if s.newer != nil {
		s.newer.older = s.older
	} else if s.key.newest == s {
		s.key.newest = s.older
	}

	s.value = v
	s.older, s.newer = s.key.newest, nil
	for s.older != nil && c.compare(s.older.value.stamp, v.stamp) > 0 {
		s.older, s.newer = s.older.older, s.older
	}

	if s.older != nil {
		s.older.newer = s
	}
	if s.newer != nil {
		s.newer.older = s
	} else {
		s.key.newest = s
	}
}

// appendChanged appends the key's slots that subscribers have got after a position, the oldest first.
func (k *key) appendChanged(dst []*slot, after uint64) []*slot {
	start := len(dst)
	for s := k.newest; s != nil && s.inTopic > after; s = s.older {
		dst = append(dst, s)
	}
	slices.Reverse(dst[start:])
	return dst
}

// slots returns the key's slots, the oldest first.
func (k *key) slots() (all []*slot) {
	for s := k.newest; s != nil; s = s.older {
		all = append(all, s)
	}
	slices.Reverse(all)
	return all
}

// sort restores the order of the key's slots after their stamps have changed. It reports whether that has moved any.
func (k *key) sort(c *clock) (moved bool) {
	all := k.slots()
	byStamp := func(a, b *slot) int { return c.compare(a.value.stamp, b.value.stamp) }
	if slices.IsSortedFunc(all, byStamp) {
		return false
	}

	slices.SortFunc(all, byStamp)
	k.newest = nil
	for _, s := range all {
		s.older, s.newer = nil, nil
		s.place(s.value, c)
	}
	return true
}

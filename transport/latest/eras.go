package latest

import "slices"

// stay is an era that a node was in, and the last time that it has read on that era's clock.
type stay struct {
	era  era
	left int64
}

// maxStays limits the eras that a node remembers. A restart adds one only if the node does not return to the era that it has left.
const maxStays = 16

// stays returns the node's eras in the order in which it has entered them, up to the present one.
func (s *Store) stays() []stay {
	former := s.formerEras[max(0, len(s.formerEras)-maxStays):]
	return append(slices.Clone(former), stay{s.clock.era, s.clock.now()})
}

// enterEra moves the stamps of the present era onto the clock of another, whose time is now.
func (s *Store) enterEra(next era, now int64) {
	former := stay{s.clock.era, s.clock.now()}
	shift := s.clock.enter(next, now)
	s.role.aloneSince += shift
	s.crash.noteEra(next)

	var moved []*slot
	for _, slot := range s.changes.after(0) {
		at := slot.value.stamp
		shifted := stamp{era: next, time: at.time + shift, origin: at.origin}
		switch {
		case at.era == next:
			s.clock.hear(at.time)
			continue
		case at.era != former.era:
			continue
		case s.clock.shared: // links may have carried it, and must recognize its repeat
			slot.value.stamp = shifted
		default:
			slot.value = slot.value.restamped(valueID{shifted, s.checksum})
		}
		moved = append(moved, slot)
	}

	if i := slices.IndexFunc(s.formerEras, func(f stay) bool { return f.era == next }); i >= 0 {
		moved = append(moved, s.datedBack(s.formerEras[i], s.formerEras[i+1:])...)
		s.formerEras = s.formerEras[:i]
	} else if s.clock.shared {
		s.formerEras = append(s.formerEras, former)
	}

	for _, slot := range moved {
		s.passOn(slot, slot.relayed) // to the disk
	}
	s.journal.hurry()
	s.restoreOrderOfKeys()
	s.endStreams()
}

// datedBack serves a node that returns to an era. The values of its later, ended eras have replaced all that it had when it left,
// but nothing orders them against what the others have accepted since. So they move to the moment at which it left. It returns
// their slots.
func (s *Store) datedBack(to stay, later []stay) (moved []*slot) {
	isLater := func(v *Value) bool {
		return slices.ContainsFunc(later, func(l stay) bool { return l.era == v.stamp.era })
	}

	var values []*Value
	for _, slot := range s.changes.after(0) {
		if isLater(&slot.value) {
			values = append(values, &slot.value)
			moved = append(moved, slot)
		}
	}
	for v := range s.journal.unloadedValues {
		if isLater(v) {
			values = append(values, v)
		}
	}

	slices.SortStableFunc(values, func(a, b *Value) int { return a.stamp.compareEnded(b.stamp) })
	for i, v := range values {
		v.stamp.era = to.era
		v.stamp.time = to.left + 1 + int64(i)
		v.restored = true
	}
	s.clock.hear(to.left + int64(len(values)))
	return moved
}

// restoreOrderOfKeys follows a change of stamps, or of the era by which they compare.
func (s *Store) restoreOrderOfKeys() {
	for id, t := range s.topics {
		if s.find(id) == nil {
			continue
		}
		for _, k := range t.keyList {
			if moved := k.sort(&s.clock); moved {
				s.announceFrom(k.slots()[0])
			}
		}
	}
}

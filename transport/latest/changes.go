package latest

import (
	"iter"
	"slices"
	"sort"
)

// changes lists slots in the order of their last change. Each change has a position, and a reader keeps only the last position
// that it has seen. It thus costs no memory however far it is behind, and skips what was replaced meanwhile.
type changes struct {
	list     []change
	replaced int    // how many of them have no slot
	end      uint64 // the position of the newest
}

type change struct {
	position uint64
	slot     *slot // nil once the slot has changed again, or is gone
}

// add appends a slot, whose former position is *position or 0, and updates that.
func (c *changes) add(s *slot, position *uint64) {
	c.remove(*position)
	c.end++
	*position = c.end
	c.list = append(c.list, change{c.end, s})
}

func (c *changes) remove(position uint64) {
	if position == 0 {
		return
	}

	c.list[c.indexAfter(position-1)].slot = nil
	c.replaced++
	if 2*c.replaced > len(c.list) {
		c.list = slices.DeleteFunc(c.list, func(e change) bool { return e.slot == nil })
		c.replaced = 0
	}
}

func (c *changes) indexAfter(position uint64) int {
	return sort.Search(len(c.list), func(i int) bool { return c.list[i].position > position })
}

// countAfter returns at least the number of slots that have changed after a position, and at most twice that of all slots.
func (c *changes) countAfter(position uint64) int { return len(c.list) - c.indexAfter(position) }

// after yields the slots that have changed after a position, with their positions. The caller must not change the list meanwhile.
func (c *changes) after(position uint64) iter.Seq2[uint64, *slot] {
	return func(yield func(uint64, *slot) bool) {
		for _, e := range c.list[c.indexAfter(position):] {
			if e.slot != nil && !yield(e.position, e.slot) {
				return
			}
		}
	}
}

package routing

import (
	"iter"
	"math/bits"
	"slices"
	"sync/atomic"
)

const tableShards = 1024

// tableShard is a hash table of routes with open addressing. It is at most half full, so that misses are fast too:
// every message whose subscription id has no entry starts with a miss.
type tableShard struct {
	slots []tableSlot
	used  int
	// topics caches the result of topicRoutes.
	topics atomic.Pointer[map[string]Key]
}

type tableSlot struct {
	key   uint64
	route *route // nil if the slot is free
}

// hashKey hashes a packed key; most keys differ in only a few bits. The high bits of the hash select the shard.
func hashKey(key uint64) uint64 { return mix(key^0x2d358dccaa6c78a5, 0x9e3779b97f4a7c15) }

func shardOf(hash uint64) int { return int(hash >> 54) }

// home returns the index at which probing for hash starts.
func (s *tableShard) home(hash uint64) int {
	hi, _ := bits.Mul64(hash<<10, uint64(len(s.slots)))
	return int(hi)
}

// find returns the index of the slot that holds key, or of the free slot where it would be inserted.
func (s *tableShard) find(key, hash uint64) int {
	i := s.home(hash)
	for s.slots[i].route != nil && s.slots[i].key != key {
		i = s.after(i)
	}
	return i
}

func (s *tableShard) after(i int) int {
	i++
	if i < len(s.slots) {
		return i
	}
	return 0
}

// get returns the route of a key, or nil. s may be nil.
func (s *tableShard) get(key, hash uint64) *route {
	if s == nil {
		return nil
	}
	return s.slots[s.find(key, hash)].route
}

// all yields the packed keys and their routes in unspecified order.
func (s *tableShard) all() iter.Seq2[uint64, *route] {
	return func(yield func(uint64, *route) bool) {
		if s == nil {
			return
		}
		for _, sl := range s.slots {
			if sl.route != nil && !yield(sl.key, sl.route) {
				return
			}
		}
	}
}

// clone returns a shard that may be written.
func (s *tableShard) clone() *tableShard {
	return &tableShard{slots: slices.Clone(s.slots), used: s.used}
}

// set stores r in the slot at, growing the shard if necessary.
func (s *tableShard) set(at place, r *route) {
	if s.slots[at.slot].route == nil {
		s.used++
		if s.used > len(s.slots)/2 {
			s.grow()
			at.slot = s.find(at.key, at.hash)
		}
	}
	s.slots[at.slot] = tableSlot{at.key, r}
}

func (s *tableShard) grow() {
	old := s.slots
	s.slots = make([]tableSlot, 2*len(old))
	for _, sl := range old {
		if sl.route != nil {
			s.slots[s.find(sl.key, hashKey(sl.key))] = sl
		}
	}
}

// drop frees an occupied slot. It reinserts the following entries up to the next free slot, because probing would
// otherwise stop at the hole.
func (s *tableShard) drop(i int) {
	s.slots[i] = tableSlot{}
	s.used--
	for i = s.after(i); s.slots[i].route != nil; i = s.after(i) {
		sl := s.slots[i]
		s.slots[i] = tableSlot{}
		s.slots[s.find(sl.key, hashKey(sl.key))] = sl
	}
}

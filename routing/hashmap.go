package routing

import (
	"bytes"
	"encoding/binary"
	"iter"
	"math"
	"math/bits"
	"slices"
)

const (
	mapShards     = 4096
	smallestShard = 4 // slots
)

// meidKey is an MEID in a fixed-size array: its bytes, zero padding, and its length in the last byte. The zero value
// marks a free slot.
type meidKey [MaxMEID + 1]byte

func keyOf(meid string) (k meidKey) {
	k[MaxMEID] = byte(copy(k[:MaxMEID], meid))
	return k
}

func (k *meidKey) String() string { return string(k[:k[MaxMEID]]) }

// hash mixes the four words of the key. It has no random seed, because the iteration order of a map depends on it and
// must be the same on every node.
func (k *meidKey) hash() uint64 {
	a := mix(binary.LittleEndian.Uint64(k[0:])^0x2d358dccaa6c78a5, binary.LittleEndian.Uint64(k[8:])^0x8bb84b93962eacc9)
	b := mix(binary.LittleEndian.Uint64(k[16:])^0x4b33a62ed433d4a3, binary.LittleEndian.Uint64(k[24:])^0x4d5a2da51de1aa47)
	return mix(a^0x9e3779b97f4a7c15, b^0xa0761d6478bd642f)
}

func mix(a, b uint64) uint64 {
	hi, lo := bits.Mul64(a, b)
	return hi ^ lo
}

// hashed is a sharded hash map from MEIDs to integers, with open addressing. Its slots contain no pointers, so the
// garbage collector does not scan them. A million MEIDs take about 60 MB.
//
// Its larger operations are functions, because Go compiles all methods of a generic type in each package that uses a [MEIDMap].
type hashed[V uint32 | uint64] struct {
	shards [mapShards]*shard[V]
	n      int
}

type shard[V uint32 | uint64] struct {
	slots []slot[V]
	used  int
}

type slot[V uint32 | uint64] struct {
	key   meidKey
	value V
}

func (s *slot[V]) free() bool { return s.key[MaxMEID] == 0 }

// find returns the index of the slot that holds k, or of the free slot where k would be inserted.
func (s *shard[V]) find(k *meidKey, h uint64) int {
	for i := s.home(h); ; {
		if sl := &s.slots[i]; sl.free() || sl.key == *k {
			return i
		}
		i++
		if i == len(s.slots) {
			i = 0
		}
	}
}

// home returns the index at which probing for h starts.
func (s *shard[V]) home(h uint64) int {
	hi, _ := bits.Mul64(h<<12, uint64(len(s.slots)))
	return int(hi)
}

func (m *hashed[V]) get(k *meidKey) (V, bool) {
	h := k.hash()
	s := m.shards[h>>52]
	if s == nil {
		return 0, false
	}
	sl := &s.slots[s.find(k, h)]
	return sl.value, !sl.free()
}

// hashedEntries yields the keys and values shard by shard, sorted within each shard, so the order depends only on the contents.
func hashedEntries[V uint32 | uint64](m *hashed[V]) iter.Seq2[*meidKey, V] {
	return func(yield func(*meidKey, V) bool) {
		var sorted []*slot[V]
		for _, s := range m.shards {
			if s == nil {
				continue
			}
			sorted = sorted[:0]
			for i := range s.slots {
				if !s.slots[i].free() {
					sorted = append(sorted, &s.slots[i])
				}
			}
			slices.SortFunc(sorted, func(a, b *slot[V]) int { return a.key.compare(&b.key) })
			for _, sl := range sorted {
				if !yield(&sl.key, sl.value) {
					return
				}
			}
		}
	}
}

func (k *meidKey) compare(o *meidKey) int { return bytes.Compare(k[:], o[:]) }

// hashEdit is a copy-on-write edit of a map. It copies a shard on the first write, and then modifies the copy in place.
type hashEdit[V uint32 | uint64] struct {
	now       *hashed[V]
	owned     [mapShards]bool
	wantSlots int // expected final number of slots per shard
}

func newHashEdit[V uint32 | uint64](m *hashed[V]) *hashEdit[V] {
	now := *m
	return &hashEdit[V]{now: &now}
}

// expect hints that the map will grow to n keys, so that each shard grows only twice. The final shard size has capacity
// for the mean number of keys per shard plus two standard deviations, at a load factor of 3/4.
func (e *hashEdit[V]) expect(n int) {
	mean := float64(n) / mapShards
	e.wantSlots = int((mean+2*math.Sqrt(mean))*4/3) + 1
}

// nextSize returns the minimum new size of a full shard that has the given number of slots. The size after the first
// growth differs between shards, so that they fill up again at different times. Otherwise all shards would grow to
// their final size together, and allocate 50 MB within a few log entries.
func (e *hashEdit[V]) nextSize(shard uint64, slots int) int {
	if first := e.wantSlots * int(shard%16+1) / 64; slots < first {
		return first
	}
	return e.wantSlots
}

// prefetch reads the first slot for each hash. Most of these reads miss the CPU cache, and issuing them together lets
// them overlap.
func (e *hashEdit[V]) prefetch(hashes []uint64) (sum byte) {
	for _, h := range hashes {
		if s := e.now.shards[h>>52]; s != nil {
			sum += s.slots[s.home(h)].key[MaxMEID]
		}
	}
	return sum
}

// put sets the value of k, whose hash is h, and returns the previous value. It writes nothing if the value is
// unchanged.
func (e *hashEdit[V]) put(k *meidKey, h uint64, v V) (old V, had bool) {
	s := e.now.shards[h>>52]
	if s == nil {
		s = e.writable(h >> 52)
	}
	i := s.find(k, h)
	if sl := &s.slots[i]; !sl.free() {
		old = sl.value
		if old != v {
			e.writable(h >> 52).slots[i].value = v // copying a shard preserves slot indexes
		}
		return old, true
	}
	s = e.writable(h >> 52)
	if s.used+1 > len(s.slots)*3/4 {
		s.grow(e.nextSize(h>>52, len(s.slots)))
		i = s.find(k, h)
	}
	s.slots[i] = slot[V]{*k, v}
	s.used++
	e.now.n++
	return 0, false
}

// drop removes a key and returns its value. It shrinks a sparse shard, or in time each would have its largest size.
func (e *hashEdit[V]) drop(k *meidKey) (old V, had bool) {
	old, had = e.now.get(k)
	if !had {
		return 0, false
	}
	h := k.hash()
	s := e.writable(h >> 52)
	s.drop(k, h)
	switch {
	case s.used == 0:
		e.now.shards[h>>52] = nil
	case len(s.slots) > max(3*s.used, smallestShard):
		s.resize(max(2*s.used, smallestShard))
	}
	e.now.n--
	return old, true
}

func (e *hashEdit[V]) writable(i uint64) *shard[V] {
	s := e.now.shards[i]
	switch {
	case s == nil:
		s = &shard[V]{slots: make([]slot[V], smallestShard)}
	case !e.owned[i]:
		s = &shard[V]{slots: slices.Clone(s.slots), used: s.used}
	default:
		return s
	}
	e.now.shards[i], e.owned[i] = s, true
	return s
}

func (s *shard[V]) grow(minSlots int) { s.resize(max(len(s.slots)*5/4+4, minSlots)) }

func (s *shard[V]) resize(slots int) {
	old := s.slots
	s.slots = emptySlots[slot[V]](slots)
	for i := range old {
		if !old[i].free() {
			s.slots[s.find(&old[i].key, old[i].key.hash())] = old[i]
		}
	}
}

// emptySlots allocates n slots and writes to all of them. Probing reads a slot before writing it, which on fresh memory
// would cause two page faults instead of one.
func emptySlots[S any](n int) []S {
	slots := make([]S, n)
	for some := range slices.Chunk(slots, 1024) { // in chunks, because clear blocks the garbage collector
		clear(some)
	}
	return slots
}

// drop frees the slot of k, and shifts back any later entries that probing could otherwise no longer reach.
func (s *shard[V]) drop(k *meidKey, h uint64) {
	n := len(s.slots)
	hole := s.home(h)
	for s.slots[hole].key != *k {
		hole = (hole + 1) % n
	}
	for i := (hole + 1) % n; !s.slots[i].free(); i = (i + 1) % n {
		home := s.home(s.slots[i].key.hash())
		if (i-home+n)%n >= (i-hole+n)%n {
			s.slots[hole], hole = s.slots[i], i
		}
	}
	s.slots[hole] = slot[V]{}
	s.used--
}

package routing

import (
	"bytes"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
)

// MEIDMap maps each MEID to the endpoint that owns it. It is immutable and safe to share. A nil map is empty.
type MEIDMap struct {
	hashed[uint32]
	owners owners
	digest Digest
}

// owners interns the names of the owners. An owner's id is its index in names. Unused ids are recycled.
type owners struct {
	names  []string
	counts []int // number of MEIDs for each owner id
	index  map[string]uint32
	free   []uint32
}

// Len returns the number of MEIDs.
func (m *MEIDMap) Len() int {
	if m == nil {
		return 0
	}
	return m.n
}

// Digest returns the digest of all MEIDs with their owners.
func (m *MEIDMap) Digest() Digest {
	if m == nil {
		return Digest{}
	}
	return m.digest
}

// Owner returns the owner of an MEID. It does not allocate.
func (m *MEIDMap) Owner(meid string) (owner string, ok bool) {
	if m == nil || len(meid) > MaxMEID {
		return "", false
	}
	k := keyOf(meid)
	if k[MaxMEID] == 0 {
		return "", false
	}
	id, ok := m.get(&k)
	if !ok {
		return "", false
	}
	return m.owners.names[id], true
}

// Owners returns every owner, sorted, with the number of its MEIDs.
func (m *MEIDMap) Owners() (names []string, counts []int) {
	if m == nil {
		return nil, nil
	}
	names = slices.Sorted(maps.Keys(m.owners.index))
	for _, n := range names {
		counts = append(counts, m.owners.counts[m.owners.index[n]])
	}
	return names, counts
}

// All yields MEIDs and owners in an unsorted order that depends only on the contents. It is cheaper than
// [MEIDMap.Sorted].
func (m *MEIDMap) All() iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		if m == nil {
			return
		}
		for k, id := range hashedEntries(&m.hashed) {
			if !yield(k.String(), m.owners.names[id]) {
				return
			}
		}
	}
}

// Sorted yields MEIDs and owners sorted by MEID, bytewise.
func (m *MEIDMap) Sorted() iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		for _, s := range m.sorted() {
			if !yield(s.key.String(), m.owners.names[s.value]) {
				return
			}
		}
	}
}

func (m *MEIDMap) sorted() []slot[uint32] {
	list := m.slots()
	slices.SortFunc(list, func(a, b slot[uint32]) int { return a.key.compare(&b.key) })
	return list
}

// slots returns a copy of the occupied slots. Their order depends on the map's edit history.
func (m *MEIDMap) slots() []slot[uint32] {
	if m == nil {
		return nil
	}
	list := make([]slot[uint32], 0, m.n)
	for _, s := range m.shards {
		if s == nil {
			continue
		}
		for i := range s.slots {
			if !s.slots[i].free() {
				list = append(list, s.slots[i])
			}
		}
	}
	return list
}

// mapEdit is a copy-on-write edit of a MEIDMap.
type mapEdit struct {
	was        *MEIDMap
	hash       *hashEdit[uint32]
	owners     owners
	ownIndex   bool
	digest     Digest
	touched    []string
	prefetched byte // keeps the compiler from eliminating the reads in prefetch
}

func (m *MEIDMap) edit() *mapEdit {
	if m == nil {
		m = new(MEIDMap)
	}
	o := m.owners
	o.counts = slices.Clone(o.counts)
	return &mapEdit{was: m, hash: newHashEdit(&m.hashed), owners: o, digest: m.digest}
}

// ownerOf returns the owner of an MEID, including the edit's changes so far.
func (e *mapEdit) ownerOf(meid string) (owner string, ok bool) {
	k := keyOf(meid)
	id, ok := e.hash.now.get(&k)
	if !ok {
		return "", false
	}
	return e.owners.names[id], true
}

// expect preallocates for an edit of that many MEIDs.
func (e *mapEdit) expect(meids int) {
	meids = min(meids, MaxMEIDs)
	e.hash.expect(max(e.hash.now.n, meids))
	e.touched = slices.Grow(e.touched, meids)
}

// assignAll assigns MEIDs to the owner with that id.
func (e *mapEdit) assignAll(meids []string, id uint32) {
	var keys [64]meidKey
	var hashes [len(keys)]uint64
	for len(meids) > 0 {
		n := min(len(meids), len(keys))
		for i, meid := range meids[:n] {
			keys[i] = keyOf(meid)
			hashes[i] = keys[i].hash()
		}
		e.prefetched += e.hash.prefetch(hashes[:n])
		for i, meid := range meids[:n] {
			e.assign(&keys[i], hashes[i], meid, id)
		}
		meids = meids[n:]
	}
}

func (e *mapEdit) assign(k *meidKey, h uint64, meid string, id uint32) {
	old, had := e.hash.put(k, h, id)
	if had && old == id {
		return
	}
	if had {
		e.digest = e.digest.Sub(hashMEID(meid, e.owners.names[old]))
		e.leave(old)
	}
	e.digest = e.digest.Add(hashMEID(meid, e.owners.names[id]))
	e.owners.counts[id]++
	e.touched = append(e.touched, meid)
}

// add applies an Assign or Release record.
func (e *mapEdit) add(r *Record) error {
	if r.Verb == Release {
		for _, meid := range r.MEIDs {
			e.release(meid)
		}
		return nil
	}
	if e.hash.now.n+len(r.MEIDs) > MaxMEIDs {
		return fmt.Errorf("more than %d MEIDs", MaxMEIDs)
	}
	e.assignAll(r.MEIDs, e.owner(r.Owner))
	return nil
}

func (e *mapEdit) release(meid string) {
	k := keyOf(meid)
	old, had := e.hash.drop(&k)
	if !had {
		return
	}
	e.digest = e.digest.Sub(hashMEID(meid, e.owners.names[old]))
	e.leave(old)
	e.touched = append(e.touched, meid)
}

// owner returns the id of an owner, allocating one if necessary.
func (e *mapEdit) owner(name string) uint32 {
	if id, ok := e.owners.index[name]; ok {
		return id
	}
	e.unshareOwners()
	name = strings.Clone(name)
	var id uint32
	if n := len(e.owners.free); n > 0 {
		id, e.owners.free = e.owners.free[n-1], e.owners.free[:n-1]
		e.owners.names[id] = name
	} else {
		id = uint32(len(e.owners.names))
		e.owners.names = append(e.owners.names, name)
		e.owners.counts = append(e.owners.counts, 0)
	}
	e.owners.index[name] = id
	return id
}

// leave decrements an owner's MEID count, and removes the owner when it reaches zero.
func (e *mapEdit) leave(id uint32) {
	e.owners.counts[id]--
	if e.owners.counts[id] == 0 {
		e.forget(id)
	}
}

func (e *mapEdit) forget(id uint32) {
	e.unshareOwners()
	delete(e.owners.index, e.owners.names[id])
	e.owners.names[id] = ""
	e.owners.free = append(e.owners.free, id)
}

// unshareOwners copies the owner table before its first modification. Versions of a map share it until an owner is
// added or removed.
func (e *mapEdit) unshareOwners() {
	if e.ownIndex {
		return
	}
	e.owners.names = slices.Clone(e.owners.names)
	e.owners.free = slices.Clone(e.owners.free)
	e.owners.index = maps.Clone(e.owners.index)
	if e.owners.index == nil {
		e.owners.index = map[string]uint32{}
	}
	e.ownIndex = true
}

// commit finishes the edit and returns the new map and the MEIDs that changed, in order of change.
func (e *mapEdit) commit() (*MEIDMap, []string) {
	if len(e.touched) == 0 {
		return e.was, nil
	}
	return &MEIDMap{hashed: *e.hash.now, owners: e.owners, digest: e.digest}, e.touched
}

// First yields, in the order of [MEIDMap.Sorted], up to limit MEIDs that have the prefix and, unless it is nil, the
// owner. It scans the map once, but copies and sorts at most twice limit entries at a time.
func (m *MEIDMap) First(limit int, prefix string, owner *string) iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		if m == nil || limit <= 0 {
			return
		}
		start := []byte(prefix)
		for _, s := range smallestSlots(&m.hashed, min(limit, m.n), func(s *slot[uint32]) bool {
			return bytes.HasPrefix(s.key[:s.key[MaxMEID]], start) && (owner == nil || m.owners.names[s.value] == *owner)
		}) {
			if !yield(s.key.String(), m.owners.names[s.value]) {
				return
			}
		}
	}
}

// smallestSlots returns the n matching slots with the smallest keys, sorted.
func smallestSlots[V uint32 | uint64](m *hashed[V], n int, matches func(*slot[V]) bool) []slot[V] {
	best, trimmed := make([]slot[V], 0, min(2*n, m.n)), false
	trim := func() {
		slices.SortFunc(best, func(a, b slot[V]) int { return a.key.compare(&b.key) })
		best, trimmed = best[:min(n, len(best))], true
	}
	for _, shard := range m.shards {
		if shard == nil {
			continue
		}
		for i := range shard.slots {
			s := &shard.slots[i]
			if s.free() || trimmed && s.key.compare(&best[n-1].key) > 0 || !matches(s) {
				continue
			}
			best = append(best, *s)
			if len(best) == 2*n {
				trim()
			}
		}
	}
	trim()
	return best
}

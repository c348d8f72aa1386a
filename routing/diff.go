package routing

import "slices"

// Diff returns the keys and MEIDs that differ between two states, sorted and without duplicates. For two versions of
// the same map, it examines only the shards that changed.
func Diff(a, b State) Changes {
	return Changes{Routes: DiffTables(a.Table, b.Table), MEIDs: DiffMEIDs(a.MEIDs, b.MEIDs)}
}

// DiffTables returns the keys whose entries differ between two tables, sorted.
func DiffTables(a, b *Table) []Key {
	if a == b {
		return nil
	}
	var empty Table
	if a == nil {
		a = &empty
	}
	if b == nil {
		b = &empty
	}
	var differ []uint64
	for i := range a.shards {
		if x, y := a.shards[i], b.shards[i]; x != y {
			differ = diffShard(differ, x, y)
		}
	}
	return unpackSorted(differ)
}

// diffShard appends the keys under which two shards differ.
func diffShard(differ []uint64, a, b *tableShard) []uint64 {
	for k, r := range a.all() {
		if o := b.get(k, hashKey(k)); o != r && (o == nil || !equalEntries(r.entries, o.entries)) {
			differ = append(differ, k)
		}
	}
	for k := range b.all() {
		if a.get(k, hashKey(k)) == nil {
			differ = append(differ, k)
		}
	}
	return differ
}

// DiffMEIDs returns the sorted MEIDs whose owner differs between two maps.
func DiffMEIDs(a, b *MEIDMap) []string {
	if a == b {
		return nil
	}
	var empty MEIDMap
	if a == nil {
		a = &empty
	}
	if b == nil {
		b = &empty
	}
	differ := make([]meidKey, 0, max(a.n-b.n, b.n-a.n))
	for i := range a.shards {
		// Skip a shard that both maps share. Its slots store owner ids, which mean the same in both maps: an id cannot
		// be reassigned to another owner while a slot still uses it.
		if x, y := a.shards[i], b.shards[i]; x != y {
			differ = diffSlots(differ, a, x, b, y)
		}
	}
	// Keys sort faster than strings, and strings that are allocated in order spare the caller a cache miss each.
	slices.SortFunc(differ, func(a, b meidKey) int { return a.compare(&b) })
	meids := slices.Grow([]string(nil), len(differ))
	for i := range differ {
		meids = append(meids, differ[i].String())
	}
	return meids
}

func diffSlots(differ []meidKey, a *MEIDMap, x *shard[uint32], b *MEIDMap, y *shard[uint32]) []meidKey {
	for s := range x.taken() {
		if o, ok := b.get(&s.key); !ok || b.owners.names[o] != a.owners.names[s.value] {
			differ = append(differ, s.key)
		}
	}
	for s := range y.taken() {
		if _, ok := a.get(&s.key); !ok {
			differ = append(differ, s.key)
		}
	}
	return differ
}

// taken yields the occupied slots. s may be nil.
func (s *shard[V]) taken() func(yield func(*slot[V]) bool) {
	return func(yield func(*slot[V]) bool) {
		if s == nil {
			return
		}
		for i := range s.slots {
			if !s.slots[i].free() && !yield(&s.slots[i]) {
				return
			}
		}
	}
}

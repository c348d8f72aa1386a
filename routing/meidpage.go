package routing

import (
	"bytes"
	"iter"
	"slices"
)

// First yields, in the order of [MEIDMap.Sorted], up to limit MEIDs that have
// the prefix and, unless it is nil, the owner. It scans the map once, but
// copies and sorts at most twice limit entries at a time.
func (m *MEIDMap) First(limit int, prefix string, owner *string) iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		if m == nil || limit <= 0 {
			return
		}
		start := []byte(prefix)
		for _, s := range m.smallest(min(limit, m.n), func(s *slot[uint32]) bool {
			return bytes.HasPrefix(s.key[:s.key[MaxMEID]], start) && (owner == nil || m.owners.names[s.value] == *owner)
		}) {
			if !yield(s.key.String(), m.owners.names[s.value]) {
				return
			}
		}
	}
}

// smallest returns the n matching slots with the smallest keys, sorted.
func (m *hashed[V]) smallest(n int, matches func(*slot[V]) bool) []slot[V] {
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

package top

import (
	"cmp"
	"slices"
	"time"

	"floe/topics"
)

// rank is what orders the topics: more recent events come first, then a later last event, then the older topic.
type rank struct {
	id     topics.ID
	recent uint64
	idle   time.Duration
}

func compareRanks(a, b rank) int {
	if a.recent != b.recent {
		return cmp.Compare(b.recent, a.recent)
	}
	if a.idle != b.idle {
		return cmp.Compare(a.idle, b.idle)
	}
	return cmp.Compare(a.id, b.id)
}

// ranking keeps the best of the ranks that are added.
type ranking struct {
	limit int
	kept  []rank
	// overflowed is set once a rank has been left out. kept then starts with limit sorted ranks.
	overflowed bool
}

func (r *ranking) add(next rank) {
	if r.overflowed && compareRanks(next, r.kept[r.limit-1]) >= 0 {
		return
	}
	r.kept = append(r.kept, next)
	if len(r.kept) == 2*r.limit {
		r.best()
	}
}

// best returns the ranks in order.
func (r *ranking) best() []rank {
	slices.SortFunc(r.kept, compareRanks)
	if len(r.kept) > r.limit {
		r.kept = r.kept[:r.limit]
		r.overflowed = true
	}
	return r.kept
}

func idsOf(ranks []rank) map[topics.ID]bool {
	ids := make(map[topics.ID]bool, len(ranks))
	for _, r := range ranks {
		ids[r.id] = true
	}
	return ids
}

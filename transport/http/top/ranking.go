package top

import (
	"cmp"
	"slices"
	"time"

	"floe/topics"
	"floe/transport/http/api"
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

// ranking keeps the best [api.TopLimit] of the ranks that are added.
type ranking struct {
	kept []rank
	// overflowed is set once a rank has been left out. kept then starts with api.TopLimit sorted ranks.
	overflowed bool
}

func (r *ranking) add(next rank) {
	if r.overflowed && compareRanks(next, r.kept[api.TopLimit-1]) >= 0 {
		return
	}
	r.kept = append(r.kept, next)
	if len(r.kept) == 2*api.TopLimit {
		r.best()
	}
}

// best returns the ranks in order.
func (r *ranking) best() []rank {
	slices.SortFunc(r.kept, compareRanks)
	if len(r.kept) > api.TopLimit {
		r.kept = r.kept[:api.TopLimit]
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

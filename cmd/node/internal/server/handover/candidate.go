package handover

import (
	"cmp"
	"math"
	"slices"

	"floe/fsm"
)

// candidate is a member that can take a batch.
type candidate struct {
	id       string
	room     int64
	distance int // see order.distance
}

// bestTaker chooses among the candidates that best keep the order. It prefers the longest-standing voter, because a giver
// can lose track of events whose taker leaves too. It passes over a candidate with under half the room of another, whose
// own backlogs need that room.
func bestTaker(candidates []candidate, v *fsm.View) string {
	nearest := slices.MinFunc(candidates, func(a, b candidate) int { return cmp.Compare(a.distance, b.distance) })
	candidates = slices.DeleteFunc(candidates, func(c candidate) bool { return c.distance > nearest.distance })
	largest := slices.MaxFunc(candidates, func(a, b candidate) int { return cmp.Compare(a.room, b.room) })
	candidates = slices.DeleteFunc(candidates, func(c candidate) bool { return c.room < largest.room/2 })
	since := votingSince(v)
	return slices.MinFunc(candidates, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(since[a.id], since[b.id]), cmp.Compare(b.room, a.room))
	}).id
}

// votingSince returns the log index at which each member got its vote. It is 0 if that precedes the history, and the
// largest index for a non-voter.
func votingSince(v *fsm.View) map[string]uint64 {
	since := map[string]uint64{}
	changes, _ := v.History.After(v.History.Floor())
	for _, change := range changes {
		for _, s := range change.Servers {
			since[s.ID] = change.Index
		}
	}
	for _, s := range v.Servers {
		if !s.Voter {
			since[s.ID] = math.MaxUint64
		}
	}
	return since
}

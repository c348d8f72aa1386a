// Package schedule generates the faults of a run: their kinds, victims and times. A schedule is a pure function of the
// seed, so a run can be repeated. Start reading at [Make].
package schedule

import (
	"math/rand/v2"
	"slices"
	"time"
)

// Make generates a schedule of the given kinds for nodes numbered from 1. No fault starts in the first second, and all
// end within length. The schedule is empty if there are no kinds or the first fault does not fit.
func Make(seed uint64, nodes int, kinds []Kind, length time.Duration) []Step {
	kinds = slices.DeleteFunc(slices.Clone(kinds), func(k Kind) bool { return k == Bootstrap })
	if len(kinds) == 0 {
		return nil
	}
	d := dice{rand.New(rand.NewPCG(seed, 0x666c6f65))} // "floe": a stream that differs from the clients'
	var steps []Step
	at, healed := time.Second, time.Duration(0)
	for {
		s := d.step(nodes, kinds)
		if s.Kind.Scripted() {
			at = max(at, healed+time.Second)
		}
		s.Number, s.At = len(steps)+1, at
		if s.End() > length {
			return steps
		}
		steps = append(steps, s)
		at, healed = d.next(s), max(healed, s.End())
	}
}

// Lasting draws the fault that stays on a minority during the liveness phase, while the majority must serve. The caller
// sets the step's number and times. Lasting returns false if none of the kinds is suitable.
func Lasting(seed uint64, nodes int, kinds []Kind) (Step, bool) {
	kinds = slices.DeleteFunc(slices.Clone(kinds), Kind.Scripted)
	if len(kinds) == 0 {
		return Step{}, false
	}
	d := dice{rand.New(rand.NewPCG(seed, 0x6c617374))} // "last"
	s := d.step(nodes, kinds)
	most := (nodes - 1) / 2
	if s.Kind == Bridge || s.Kind == Churn || s.Kind == Damage {
		most = 1
	}
	s.Victims, s.Apart = d.Perm(nodes)[:1+d.IntN(most)], false
	for i := range s.Victims {
		s.Victims[i]++
	}
	slices.Sort(s.Victims)
	return s, true
}

// dice is the random source of a schedule.
type dice struct{ *rand.Rand }

// next returns the start of the step after s. Usually the cluster gets time to recover, but one step in five overlaps
// s.
func (d dice) next(s Step) time.Duration {
	if d.chance(20) && !s.Kind.Scripted() {
		return s.At + s.Length/2
	}
	return s.End() + d.between(1500*time.Millisecond, 4*time.Second)
}

// victims draws a minority, a majority or all nodes. The arguments give the chances of the first two in percent. Half
// of the minorities include the leader.
func (d dice) victims(nodes, minority, majority int) []int {
	order := d.Perm(nodes)
	for i := range order {
		order[i]++
	}
	n := nodes
	switch roll := d.IntN(100); {
	case roll < minority:
		n = 1 + d.IntN(max(1, (nodes-1)/2))
		if d.chance(50) {
			order[0] = Leader
		}
	case roll < minority+majority:
		n = nodes/2 + 1
	}
	chosen := order[:n]
	slices.Sort(chosen)
	return chosen
}

func (d dice) chance(percent int) bool { return d.IntN(100) < percent }

// between draws a length in steps of 0.1 s, so that a printed schedule is exact.
func (d dice) between(low, high time.Duration) time.Duration {
	const grain = 100 * time.Millisecond
	return low + time.Duration(d.Int64N(int64((high-low)/grain)+1))*grain
}

// Package schedule generates the faults of a run: their kinds, victims and times. A schedule is a pure function of the
// seed, so a run can be repeated. Start reading at [Make].
package schedule

import (
	"math/rand/v2"
	"slices"
	"time"
)

// Source draws the steps of one kind of fault.
type Source struct {
	// Draw returns a step without its number and start time. The order of its random draws determines the schedule of a
	// seed, so new draws belong at the end.
	Draw func(Dice) Step
	// Plot, if not nil, may return several steps instead, whose times count from the first. No other fault happens
	// until length has passed.
	Plot func(Dice) (steps []Step, length time.Duration)
	// Alone is set if the fault must not overlap another. Such a fault is never the lasting one.
	Alone bool
	// NeedsQuorum is set if the fault can begin and end only in a working cluster. Other faults may happen within it,
	// but none is in effect at its start or its end.
	NeedsQuorum bool
	// Single is set if the fault has only one victim.
	Single bool
}

// Make generates a schedule for nodes numbered from 1. No fault starts in the first second, and all end within length.
// The schedule is empty if there are no sources or the first fault does not fit. It begins with one step of each of
// the sources in first, which do not overlap.
func Make(seed uint64, nodes int, sources []Source, length time.Duration, first ...Source) []Step {
	if len(sources) == 0 {
		return nil
	}
	d := Dice{rand.New(rand.NewPCG(seed, 0x666c6f65)), nodes} // "floe": a stream that differs from the clients'
	var steps []Step
	at, healed := time.Second, time.Duration(0)
	outer := -1 // the index of the latest step that needs a quorum
	for at < length {
		source := sources[d.IntN(len(sources))]
		if len(steps) < len(first) {
			source = Source{Draw: first[len(steps)].Draw, Alone: true}
		}
		if plot, takes := source.plot(d); plot != nil {
			if at = max(at, healed) + time.Second; at+takes > length {
				continue
			}
			for _, s := range plot {
				s.Number, s.At = len(steps)+1, at+s.At
				steps = append(steps, s)
			}
			at, healed = at+takes+time.Second, at+takes
			continue
		}
		s := source.Draw(d)
		if source.Alone || source.NeedsQuorum {
			at = max(at, healed+time.Second)
		}
		s.Number, s.At = len(steps)+1, at
		end, inside := s.End(), outer >= 0 && at <= steps[outer].End()
		if inside {
			end = max(end+time.Second, steps[outer].End())
		}
		if end > length {
			return steps
		}
		if inside {
			steps[outer].Length = end - steps[outer].At
		}
		if source.NeedsQuorum {
			outer = len(steps)
		}
		steps = append(steps, s)
		at, healed = d.next(s, source.Alone), max(healed, end)
	}
	return steps
}

func (s Source) plot(d Dice) ([]Step, time.Duration) {
	if s.Plot == nil {
		return nil, 0
	}
	return s.Plot(d)
}

// Lasting draws the fault that stays on a minority during the liveness phase, while the majority must serve. The caller
// sets the step's number and times. Lasting returns false if none of the sources is suitable.
func Lasting(seed uint64, nodes int, sources []Source) (Step, bool) {
	sources = slices.DeleteFunc(slices.Clone(sources), func(s Source) bool { return s.Alone })
	if len(sources) == 0 || nodes < 3 {
		return Step{}, false
	}
	d := Dice{rand.New(rand.NewPCG(seed, 0x6c617374)), nodes} // "last"
	source := sources[d.IntN(len(sources))]
	s := source.Draw(d)
	most := (nodes - 1) / 2
	if source.Single {
		most = 1
	}
	s.Victims, s.Apart = d.Perm(nodes)[:1+d.IntN(most)], false
	for i := range s.Victims {
		s.Victims[i]++
	}
	slices.Sort(s.Victims)
	return s, true
}

// Dice is the random source of a schedule for a cluster of a given size.
type Dice struct {
	*rand.Rand
	Nodes int
}

// next returns the start of the step after s. Usually the cluster gets time to recover, but one step in five overlaps
// s.
func (d Dice) next(s Step, alone bool) time.Duration {
	if d.Chance(20) && !alone {
		return s.At + s.Length/2
	}
	return s.End() + d.Between(1500*time.Millisecond, 4*time.Second)
}

// Victims draws a minority, a majority or all nodes. The arguments give the chances of the first two in percent. Half
// of the minorities include the leader.
func (d Dice) Victims(minority, majority int) []int {
	order := d.Perm(d.Nodes)
	for i := range order {
		order[i]++
	}
	n := d.Nodes
	switch roll := d.IntN(100); {
	case roll < minority:
		n = 1 + d.IntN(max(1, (d.Nodes-1)/2))
		if d.Chance(50) {
			order[0] = Leader
		}
	case roll < minority+majority:
		n = d.Nodes/2 + 1
	}
	chosen := order[:n]
	slices.Sort(chosen)
	return chosen
}

// Voter draws the leader or a voting follower.
func (d Dice) Voter() []int { return []int{Pick(d, Leader, Follower)} }

// One draws a single victim, half of the time the leader.
func (d Dice) One() []int {
	if v := 1 + d.IntN(d.Nodes); d.Chance(50) {
		return []int{v}
	}
	return []int{Leader}
}

// Chance returns true with the given probability.
func (d Dice) Chance(percent int) bool { return d.IntN(100) < percent }

// Sign draws 1 or -1.
func (d Dice) Sign() int {
	if d.Chance(50) {
		return -1
	}
	return 1
}

// Between draws a length in steps of 0.1 s, so that a printed schedule is exact.
func (d Dice) Between(low, high time.Duration) time.Duration {
	const grain = 100 * time.Millisecond
	return low + time.Duration(d.Int64N(int64((high-low)/grain)+1))*grain
}

// Pick draws one of the values.
func Pick[T any](d Dice, values ...T) T { return values[d.IntN(len(values))] }

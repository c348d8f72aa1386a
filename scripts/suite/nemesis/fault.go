package nemesis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/schedule"
	"floe/scripts/suite/symptom"
)

// Fault is the definition of one kind of fault. All definitions are in faults.go and procedures.go.
type Fault struct {
	Kind schedule.Kind
	// Verbs are the commands that inject the fault. Random steps use the first, unless draw sets another.
	Verbs []Verb
	// Effect tells the checks what the fault may cost. A Sequence records the kills and other faults that it consists
	// of, so it states only what they do not cover.
	Effect check.Effect
	Needs  Needs
	Mode   Mode
	// ChangesMembers is set if the fault may remove a member or delete its data.
	ChangesMembers bool
	// Brief is set if floe need not withstand the fault for long, so that no seed draws it as the lasting one.
	Brief bool

	// symptom looks for the fault's effect, unless its verb has a probe. Without either, the fault is unconfirmed.
	symptom symptom.Probe
	// draw returns the victims, length and arguments of a random step.
	draw func(dice) step
	// plot, if not nil, may replace that step in a run with two clusters; see [schedule.Source].
	plot func(Cluster, dice) ([]step, time.Duration)
	// inject and undo act on a lab. A Sequence has play instead.
	inject, undo effect
	play         func(*sequence)
}

// Needs is a set of things that a lab must have for a fault.
type Needs uint8

// What a fault may need.
const (
	Root   Needs = 1 << iota
	Disks        // a file system for each node
	Clocks       // a wall clock for each node
	Strace
	Spare     // a node that is not a permanent member
	NamedHost // the xApp of the paths workload
)

// Mode describes how a fault fits into a schedule. Only an Overlapping fault can be injected by hand or by a hook, or
// be the lasting fault.
type Mode int

// The modes of faults.
const (
	// Overlapping faults may be in effect together.
	Overlapping Mode = iota
	// Alone is for a fault that has its own check, and overlaps no other.
	Alone
	// Sequence is like Alone, for a fault that waits for the cluster between its actions. The length of its step is an
	// estimate, and later steps are delayed if it takes longer.
	Sequence
	// AtStart is for a fault that happens while the cluster forms. It is never part of a schedule.
	AtStart
	// Procedure is for a step that an [Operator] carries out; see [Excludes].
	Procedure
)

// Of returns the definition of a kind, or the zero value if there is none.
func Of(kind schedule.Kind) Fault {
	if i := slices.IndexFunc(table, func(f Fault) bool { return f.Kind == kind }); i >= 0 {
		return table[i]
	}
	return Fault{}
}

// WithEffects sets the effect of each recorded fault from its definition, and returns faults.
func WithEffects(faults ...check.Fault) []check.Fault {
	for i, f := range faults {
		faults[i].Effect = Of(schedule.Kind(f.Kind)).Effect
		for _, v := range Of(schedule.Kind(f.Kind)).Verbs {
			if v.Name == f.Verb && v.Effect != 0 {
				faults[i].Effect = v.Effect
			}
		}
		if f.Kind == check.Observed {
			faults[i].Effect = check.ObservedEffect
		}
	}
	return faults
}

// VerbOf returns the verb of a step.
func VerbOf(s schedule.Step) Verb {
	verbs := Of(s.Kind).Verbs
	return verbs[max(0, slices.IndexFunc(verbs, func(v Verb) bool { return v.Name == s.Verb }))]
}

// Kinds returns all kinds of fault, without the procedures.
func Kinds() (kinds []schedule.Kind) {
	for _, f := range table {
		if f.Mode != Procedure {
			kinds = append(kinds, f.Kind)
		}
	}
	return kinds
}

// DefaultKinds returns the kinds of a run that names none. It omits late, whose changes take minutes on a small machine
// under the other workloads.
func DefaultKinds() []schedule.Kind {
	return slices.DeleteFunc(Kinds(), func(k schedule.Kind) bool { return k == schedule.Late })
}

// DiskKeepingKinds returns the default kinds of fault that lose no disk in a cluster with KeepDisks.
func DiskKeepingKinds() []schedule.Kind {
	return slices.DeleteFunc(DefaultKinds(), func(k schedule.Kind) bool {
		return k != schedule.Churn && check.Fault{Effect: Of(k).Effect}.LosesDisk()
	})
}

// Summary describes a kind of fault in one line. It returns "" for an unknown kind.
func Summary(kind schedule.Kind) string {
	for _, v := range Of(kind).Verbs {
		return v.Help
	}
	return ""
}

// ParseKinds reads a comma-separated list of kinds, or "all".
func ParseKinds(text string) ([]schedule.Kind, error) {
	if text == all {
		return Kinds(), nil
	}
	var kinds []schedule.Kind
	known := append(Kinds(), ProcedureKinds()...)
	for word := range strings.SplitSeq(text, ",") {
		k := schedule.Kind(word)
		if !slices.Contains(known, k) {
			return nil, fmt.Errorf("unknown nemesis %q: want %s or all", word, schedule.List(known))
		}
		if !slices.Contains(kinds, k) {
			kinds = append(kinds, k)
		}
	}
	return kinds, nil
}

// Schedule draws the steps of a seed; see [schedule.Make].
func (c Cluster) Schedule(seed uint64, kinds []schedule.Kind, length time.Duration, first ...schedule.Kind) []schedule.Step {
	var steps []schedule.Step
	for _, s := range schedule.Make(seed, c.home(), c.sources(kinds), length, c.sources(first)...) {
		if _, masked := c.Masking(steps, s); !masked {
			s.Number, s.Text = len(steps)+1, c.Format(s)
			steps = append(steps, s)
		}
	}
	return steps
}

// Masking returns an earlier step that certainly keeps all victims of s down for as long as s acts on their processes.
func (c Cluster) Masking(earlier []schedule.Step, s schedule.Step) (schedule.Step, bool) {
	if !slices.Contains([]schedule.Kind{schedule.Kill, schedule.Pause, schedule.Move}, s.Kind) {
		return schedule.Step{}, false
	}
	for _, other := range earlier {
		spared := func(node int) bool { return node < 1 || !slices.Contains(other.Victims, node) }
		covers := len(other.Victims) == len(c.Names) || !slices.ContainsFunc(s.Victims, spared)
		down := Of(other.Kind).Effect&check.Down != 0 && other.Kind != schedule.Empty
		if down && covers && other.End() > s.At && other.End() >= s.End() {
			return other, true
		}
	}
	return schedule.Step{}, false
}

// Lasting draws the lasting fault of a seed; see [schedule.Lasting].
func (c Cluster) Lasting(seed uint64, kinds []schedule.Kind) (schedule.Step, bool) {
	home := Cluster{Names: c.Names[:c.home()], Voters: c.Voters, KeepDisks: c.KeepDisks}
	kinds = slices.DeleteFunc(slices.Clone(kinds), func(k schedule.Kind) bool { return Of(k).Brief })
	s, ok := schedule.Lasting(seed, c.Voters, home.sources(kinds))
	if ok {
		s.Text = c.Format(s)
	}
	return s, ok
}

func (c Cluster) sources(kinds []schedule.Kind) (out []schedule.Source) {
	for _, kind := range kinds {
		f := Of(kind)
		if f.Mode == AtStart {
			continue
		}
		source := schedule.Source{Alone: f.Mode != Overlapping, Single: f.Verbs[0].Nodes == one,
			NeedsQuorum: f.ChangesMembers}
		source.Draw = func(d dice) (s step) {
			switch {
			case f.Mode == Procedure:
				s = c.drawProcedure(f, d)
			case c.Far > 0:
				s = c.drawAtSites(f, d)
			default:
				s = f.draw(d)
			}
			if c.KeepDisks && s.Exit == schedule.Replace {
				s.Exit, s.Verb = schedule.Leave, string(schedule.Leave)
			}
			s.Kind, s.Verb = kind, cmp.Or(s.Verb, f.Verbs[0].Name)
			return s
		}
		if c.Far > 0 && f.plot != nil {
			source.Plot = func(d dice) ([]step, time.Duration) { return f.plot(c, d) }
		}
		out = append(out, source)
	}
	return out
}

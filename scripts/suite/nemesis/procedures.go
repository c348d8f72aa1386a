package nemesis

import (
	"errors"
	"slices"

	"floe/scripts/suite/check"
	"floe/scripts/suite/schedule"
	"floe/scripts/suite/symptom"
)

// Operator carries out the steps whose mode is [Procedure].
type Operator interface {
	// Names returns the machine that now has the place of each node of the plan, or that had it last.
	Names() []string
	InService(node string) bool
	// Begin carries out a step, or begins it if its verb is not timed. End ends such a step.
	Begin(s schedule.Step, victims []string) error
	End(s schedule.Step, victims []string) error
}

// procedures continues the table of faults with the steps of an [Operator].
var procedures = []Fault{
	procedure(schedule.Deploy, site, 0, "create a topic with a subscriber and a link to it, and load a new route table"),
	procedure(schedule.Backup, site, 0, "run floe backup; a run also begins with one"),
	procedure(schedule.Restore, site, check.Restarts,
		"lose all disks, and restore the latest backup on the same machines or on new ones", "same", schedule.NewMachines),
	procedure(schedule.Rehearse, site, 0, "restore the latest backup on a spare node while the cluster runs"),
	procedure(schedule.Recover, one, check.Restarts,
		"lose all other disks, and run floe recover on NODE; a stale one has missed two deploy steps",
		"current", schedule.Stale),
	procedure(schedule.PutBack, one, check.Restarts|check.ExitsByItself,
		"put NODE or its whole cluster back to a disk copy from before a deploy step", "alone", schedule.WholeCluster),
	procedure(schedule.Substitute, one, check.Restarts|check.HandsOver,
		"start a machine with a new id, wait for /readyz, and send NODE SIGTERM; removed runs floe remove before that",
		"start-first", schedule.StopFirst, schedule.Removed).drawn(schedule.Removed),
	procedure(schedule.Shrink, site, check.Restarts|check.HandsOver,
		"stop the last node permanently with SIGTERM; removed runs floe remove before that",
		"signal", schedule.Removed).neverDrawn(),
	procedure(schedule.Hangup, many, 0, "send SIGHUP"),
	procedure(schedule.Unplug, many, check.Unresponsive,
		"take the network interface down, so that sends fail at once; peers are back 6 s before clients").untilHealed().ofNetwork(),
	procedure(schedule.Away, site, 0,
		"stop a durable subscriber; on its return it ignores AlreadySubscribed, or unsubscribes and subscribes",
		schedule.SamePort, "new-port", schedule.Resubscribe).untilHealed(),
	procedure(schedule.Throw, site, 0, "make a durable subscriber throw an exception at every event, and replay those afterwards").untilHealed(),
	pathFault(schedule.Hide, symptom.Hidden, "drop the packets from these nodes to an xApp that its sender still reaches"),
	pathFault(schedule.NoNames, symptom.NoNames, "make name resolution fail on these nodes; open connections stay"),
}

// pathFault defines a fault between nodes and an xApp of the paths workload.
func pathFault(kind schedule.Kind, probe symptom.Probe, help string) Fault {
	f := procedure(kind, many, check.KeepsServing, help).untilHealed().neverDrawn()
	f.Needs = Root | NamedHost
	f.symptom = probe
	return f
}

// procedure defines a step that is over when it has been carried out. The first variant is the default.
func procedure(kind schedule.Kind, nodes targets, effect check.Effect, help string, variants ...string) Fault {
	v := Verb{Name: string(kind), Nodes: nodes, Help: help, Timed: true}
	if variants != nil {
		v.args = []arg{choiceArg(func(s *step) *string { return &s.Variant }, variants...)}
		v.args[0].fallback = variants[0]
	}
	f := Fault{Kind: kind, Mode: Procedure, Effect: effect, Verbs: []Verb{v},
		inject: (*Nemesis).beginProcedure, undo: (*Nemesis).endProcedure}
	return f.drawn(variants...)
}

// drawn makes a seed choose among these variants. drawProcedure adds the victims.
func (f Fault) drawn(variants ...string) Fault {
	f.draw = func(d dice) (s step) {
		if variants != nil {
			s.Variant = schedule.Pick(d, variants...)
		}
		return s
	}
	return f
}

func (f Fault) neverDrawn() Fault {
	f.draw = nil
	return f
}

func (f Fault) untilHealed() Fault {
	f.Verbs[0].Timed = false
	return f
}

func (f Fault) ofNetwork() Fault {
	f.Needs, f.symptom = Root, symptom.Cut
	return f
}

// ProcedureKinds returns the procedures that a seed can draw.
func ProcedureKinds() (kinds []schedule.Kind) {
	for _, f := range procedures {
		if f.draw != nil {
			kinds = append(kinds, f.Kind)
		}
	}
	return kinds
}

// drawProcedure draws a step for either cluster.
func (c Cluster) drawProcedure(f Fault, d dice) step {
	s := f.draw(d)
	s.Victims, s.Length = c.site(c.Far > 0 && d.Chance(50)), sec
	if c.OnlyFarRecovery && f.Kind == schedule.Recover {
		s.Victims, s.Variant = c.site(true), "current"
	}
	if f.Verbs[0].Nodes != site {
		s.Victims = some(d, s.Victims, 1)
	}
	if !f.Verbs[0].Timed {
		s.Length = d.Between(2*sec, 8*sec)
	}
	return s
}

// Excludes reports whether s must not overlap the other step. A procedure needs working nodes, but its subscribers may
// be away.
func Excludes(s, other schedule.Step) bool {
	if Of(s.Kind).Mode == Procedure {
		return VerbOf(s).Timed && Of(other.Kind).Effect != 0
	}
	return Of(s.Kind).Mode != Overlapping
}

func (n *Nemesis) beginProcedure(s step, victims []string) error {
	n.begun[s.Number] = s
	if err := n.Operator.Begin(s, victims); err != nil {
		return &refusal{error: err}
	}
	if hasProbe := slices.Contains([]schedule.Kind{schedule.Unplug, schedule.Hide, schedule.NoNames}, s.Kind); !hasProbe {
		n.faults[s.Number].Sighting = check.Sighting{Symptom: check.Seen, Evidence: "each of its actions succeeded"}
	}
	return nil
}

func (n *Nemesis) endProcedure(s step, victims []string) error {
	delete(n.begun, s.Number)
	if err := n.Operator.End(s, victims); err != nil {
		return &refusal{error: err}
	}
	return nil
}

// endProcedures ends the steps that a play which stopped early has left in effect.
func (n *Nemesis) endProcedures() {
	for number, s := range n.begun {
		_ = n.endProcedure(s, n.victims[number]) // the history has the outcome
	}
}

var errOutOfService = errors.New("an earlier step has stopped its nodes permanently")

// inService returns the nodes that no procedure has stopped permanently.
func (n *Nemesis) inService(names []string) []string {
	if n.Operator == nil {
		return names
	}
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !n.Operator.InService(name) })
}

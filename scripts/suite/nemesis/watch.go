package nemesis

import (
	"slices"
	"strings"

	"floe/scripts/suite/check"
	"floe/scripts/suite/schedule"
	"floe/scripts/suite/symptom"
)

// watch begins to look for the symptom of a step that has just been injected.
func (n *Nemesis) watch(s step, victims, from, to []string) {
	if n.faults[s.Number].Symptom != "" {
		return // the injection has shown it
	}
	probe := VerbOf(s).symptom
	if probe == nil {
		probe = Of(s.Kind).symptom
	}
	// The silence of a node proves nothing about this step if another one explains it.
	for number, others := range n.victims {
		if number != s.Number && n.silences(number) && n.silences(s.Number) {
			victims = without(victims, others)
		}
	}
	n.watches[s.Number] = n.Witness.Watch(probe, symptom.Scene{Step: s, Victims: victims, From: from, To: to})
}

// silences reports whether a step stops its nodes from responding, as far as is known.
func (n *Nemesis) silences(number int) bool {
	f := n.faults[number]
	return f.Symptom != check.Absent && Of(schedule.Kind(f.Kind)).Effect&(check.Down|check.Paused) != 0
}

// conclude records the symptoms of the faults on these nodes. It precedes every action that may end or mask them.
func (n *Nemesis) conclude(nodes []string) {
	for number, result := range n.watches {
		f := n.faults[number]
		if len(without(f.Nodes, nodes)) == len(f.Nodes) {
			continue
		}
		delete(n.watches, number)
		if f.Sighting = result(); f.Symptom != check.Seen {
			n.printf("%s %s: symptom %s: %s", f.Verb, strings.Join(f.Nodes, " "), f.Symptom, f.Evidence)
		}
	}
}

func (n *Nemesis) concludeAll() {
	for _, victims := range n.victims {
		n.conclude(victims)
	}
}

// paths returns the senders and the receivers whose packets a step affects, if it is a fault of the network. For any
// other step, they are the other nodes and the victims.
func (n *Nemesis) paths(s step, victims []string) (from, to []string) {
	others := n.others(victims)
	switch t := VerbOf(s).Nodes; {
	case t == direction || t == path:
		return n.ends(t, s, victims)
	case s.Kind == schedule.Churn && slices.Contains(n.Far, victims[0]):
		return without(n.Far, victims), victims
	case s.Kind == schedule.Churn:
		return without(others, n.Far), victims
	case s.Apart:
		return victims, victims
	case s.Kind == schedule.Bridge && (n.Hook != nil || len(others) < 2): // a hook chooses its own halves
		return nil, nil
	case s.Kind == schedule.Bridge:
		return n.Lab.Halves(victims[0])
	}
	return others, victims
}

// crossing reports whether a step affects only packets between the two clusters, and whether it cuts all paths there.
func (n *Nemesis) crossing(s step, from, to []string) (between, severs bool) {
	cuts := s.Kind == schedule.Partition || s.Kind == schedule.Oneway
	if n.Far == nil || !cuts && VerbOf(s).Nodes != path {
		return false, false
	}
	homeFrom, homeTo := len(without(from, n.Far)), len(without(to, n.Far))
	between = homeFrom == 0 && homeTo == len(to) || homeTo == 0 && homeFrom == len(from)
	return between, between && cuts && len(from)+len(to) == len(n.names())
}

func without(names, except []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(except, name) })
}

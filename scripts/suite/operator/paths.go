package operator

import (
	"floe/scripts/suite/lab"
	"floe/scripts/suite/schedule"
)

// Paths is the operator of the paths workload. It breaks and repairs the nodes' path to the lab's named host.
type Paths struct {
	lab *lab.Lab
	// active counts the steps that are in effect, which may overlap.
	active map[pathFault]int
}

type pathFault struct {
	kind schedule.Kind
	node string
}

// NewPaths returns the operator of a lab that has a named host.
func NewPaths(l *lab.Lab) *Paths { return &Paths{lab: l, active: map[pathFault]int{}} }

// Names implements nemesis.Operator.
func (o *Paths) Names() []string { return o.lab.Names() }

// InService implements nemesis.Operator.
func (*Paths) InService(string) bool { return true }

// Begin implements nemesis.Operator.
func (o *Paths) Begin(s schedule.Step, victims []string) error { return o.count(s.Kind, victims, 1) }

// End implements nemesis.Operator.
func (o *Paths) End(s schedule.Step, victims []string) error { return o.count(s.Kind, victims, -1) }

func (o *Paths) count(kind schedule.Kind, victims []string, change int) error {
	return each(victims, func(name string) error {
		n, err := o.lab.Node(name)
		if err != nil {
			return err
		}
		fault := pathFault{kind, name}
		o.active[fault] += change
		healthy := o.active[fault] == 0
		if kind == schedule.Hide {
			return n.ReachNamedHost(healthy)
		}
		return n.ResolveNames(healthy)
	})
}

package fsm

import (
	"fmt"
	"maps"
	"slices"

	"floe/routing"
)

// UpdateApps combines several [RegisterApp] ops, an [AckApps] and assignments. Each of those would copy the list of
// apps, whereas UpdateApps copies it once. All registrations get the result's Serial. If a name is registered twice,
// the later registration wins.
type UpdateApps struct {
	Register []RegisterApp `codec:"r,omitempty"`
	Acks     []AppAck      `codec:"a,omitempty"`
	Assign   []Assignment  `codec:"as,omitempty"`
}

// Kind implements [Op].
func (UpdateApps) Kind() Kind { return KindUpdateApps }

func (o UpdateApps) apply(d *draft) (Result, error) {
	if err := d.register(o.Register...); err != nil {
		return Result{}, err
	}
	d.acknowledge(o.Acks)
	d.assign(o.Assign)
	return Result{Serial: d.at}, nil
}

// register merges registrations into a new copy of the list of apps.
func (d *draft) register(list ...RegisterApp) error {
	byName := make(map[string]RegisterApp, len(list))
	for _, o := range list {
		if o.Name == "" || len(o.Name) > routing.MaxEndpoint {
			return &Refusal{Kind: ErrApp, Name: o.Name, Detail: fmt.Sprintf("a name has 1 to %d bytes", routing.MaxEndpoint)}
		}
		byName[o.Name] = o
	}
	merged, rest := make([]App, 0, len(d.Apps)+len(byName)), d.Apps
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		i, known := findApp(rest, name)
		merged, rest = append(merged, rest[:i]...), rest[i:]
		if known {
			rest = rest[1:]
		} else if len(merged)+len(rest) >= MaxApps {
			return &Refusal{Kind: ErrApp, Name: name, Detail: fmt.Sprintf("%d are registered already", MaxApps)}
		}
		o := byName[name]
		merged = append(merged, App{Name: name, Control: o.Control, Node: o.Node, Serial: d.at, Assigned: d.at, Asked: o.Time})
	}
	d.Apps = append(merged, rest...)
	if len(list) > 0 {
		d.syncDialed()
	}
	return nil
}

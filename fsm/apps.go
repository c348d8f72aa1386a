package fsm

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"floe/routing"
)

// MaxApps is the maximum number of registered apps.
const MaxApps = 20_000

// App is an RMR application that requested a route table, or that is known to be listening for one.
type App struct {
	// Name is the name that the app reports: HOST:PORT, with the port on which it receives messages.
	Name string `codec:"n"`
	// Control lists the addresses (host:port) at which the app accepts route tables, in order of preference.
	Control []string `codec:"c,omitempty"`
	// Vacated lists the former control addresses that [VacateApps] has taken from the app. They may belong to another
	// program by now, so they are not dialed. It needs [Version12].
	Vacated []string `codec:"v,omitempty"`
	// Node is the id of the node that sends route tables to the app.
	Node string `codec:"o"`
	// Before is the id of the node that served the app before Node. It is empty if the app has not been reassigned
	// since it registered.
	Before string `codec:"b,omitempty"`
	// Serial is the index of the app's registration. A restarted app has no route table and gets a new serial.
	Serial uint64 `codec:"s"`
	// Assigned is the index at which the app was assigned to Node.
	Assigned uint64 `codec:"as"`
	// Acked is the latest table version for which the app's acknowledgement was committed, or 0 if there is none since
	// it registered.
	Acked uint64 `codec:"a,omitempty"`
	// Asked is the time of the app's table request in Unix nanoseconds, by the clock of the node that received it. It
	// is for display only.
	Asked int64 `codec:"t,omitempty"`
	// Dialed marks an app that never requested a table but comes from the RIC inventory or from [View.Listeners]. Its
	// Node is empty until the leader assigns one.
	Dialed bool `codec:"d,omitempty"`
}

// ReplicaName returns the app name of an additional process that reports the same endpoint as a registered app.
func ReplicaName(endpoint, control string) string { return endpoint + "@" + control }

// Endpoint returns the name that the app reports: its Name without the suffix that [ReplicaName] adds.
func (a App) Endpoint() string {
	endpoint, _, _ := strings.Cut(a.Name, "@")
	return endpoint
}

// Replicas returns all apps that report endpoint as their name.
func (v *View) Replicas(endpoint string) []App {
	var all []App
	if a, known := v.App(endpoint); known {
		all = append(all, a)
	}
	for i, _ := findApp(v.Apps, ReplicaName(endpoint, "")); i < len(v.Apps) && v.Apps[i].Endpoint() == endpoint; i++ {
		all = append(all, v.Apps[i])
	}
	return all
}

// Equal reports whether all fields of the two apps are equal.
func (a App) Equal(o App) bool {
	return a.Name == o.Name && slices.Equal(a.Control, o.Control) && a.Node == o.Node && a.Before == o.Before &&
		a.Serial == o.Serial && a.Assigned == o.Assigned && a.Acked == o.Acked &&
		a.Asked == o.Asked && a.Dialed == o.Dialed && slices.Equal(a.Vacated, o.Vacated)
}

// RegisterApp records an app that requested a route table, replacing any app of the same name. The result's Serial
// identifies the new registration.
type RegisterApp struct {
	Name    string   `codec:"n"`
	Control []string `codec:"c,omitempty"`
	Node    string   `codec:"o"`
	Time    int64    `codec:"t,omitempty"`
}

// ForgetApps removes apps that have been unresponsive for a long time. The result's Count is the number removed.
type ForgetApps struct {
	Apps   []AppRef `codec:"a"`
	Reason string   `codec:"r,omitempty"`
}

// AppRef identifies one registration of an app. It no longer matches once the app has registered again.
type AppRef struct {
	Name   string `codec:"n"`
	Serial uint64 `codec:"s"`
}

// AckApps records the table versions that apps acknowledged, and prunes the MEID tombstones that every app has
// received.
type AckApps struct {
	Acks []AppAck `codec:"a"`
}

// AppAck records that one registration of an app has a table version. For a dialed app, version 0 clears the earlier
// acknowledgement.
type AppAck struct {
	Name    string `codec:"n"`
	Serial  uint64 `codec:"s"`
	Version uint64 `codec:"v"`
}

// SetServing changes which nodes serve apps. Out lists nodes that were detected as dead, In lists nodes that have
// recovered, and Assign moves apps to other nodes in the same step.
type SetServing struct {
	Out    []string     `codec:"out,omitempty"`
	In     []string     `codec:"in,omitempty"`
	Assign []Assignment `codec:"as,omitempty"`
}

// Assignment assigns one registration of an app to a node.
type Assignment struct {
	Name   string `codec:"n"`
	Serial uint64 `codec:"s"`
	Node   string `codec:"o"`
}

// Kind implements [Op].
func (RegisterApp) Kind() Kind { return KindRegisterApp }

// Kind implements [Op].
func (ForgetApps) Kind() Kind { return KindForgetApps }

// Kind implements [Op].
func (AckApps) Kind() Kind { return KindAckApps }

// Kind implements [Op].
func (SetServing) Kind() Kind { return KindSetServing }

// App returns the app of that name and whether it is registered.
func (v *View) App(name string) (App, bool) {
	i, found := findApp(v.Apps, name)
	if !found {
		return App{}, false
	}
	return v.Apps[i], true
}

func findApp(apps []App, name string) (int, bool) {
	return slices.BinarySearchFunc(apps, name, func(a App, name string) int { return strings.Compare(a.Name, name) })
}

// app returns the position in d.Apps of the app with this name and serial, and whether it exists.
func (d *draft) app(name string, serial uint64) (int, bool) {
	i, found := findApp(d.Apps, name)
	return i, found && d.Apps[i].Serial == serial
}

func (o RegisterApp) apply(d *draft) (Result, error) {
	if err := d.register(o); err != nil {
		return Result{}, err
	}
	return Result{Serial: d.at}, nil
}

func (o ForgetApps) apply(d *draft) (Result, error) {
	gone := map[AppRef]bool{}
	for _, a := range o.Apps {
		gone[a] = true
	}
	left := slices.DeleteFunc(slices.Clone(d.Apps), func(a App) bool { return gone[AppRef{a.Name, a.Serial}] })
	r := Result{Count: len(d.Apps) - len(left)}
	d.Apps = left
	d.syncDialed()
	d.pruneTombstones()
	return r, nil
}

func (o AckApps) apply(d *draft) (Result, error) {
	d.Apps = slices.Clone(d.Apps)
	d.acknowledge(o.Acks)
	return Result{}, nil
}

// acknowledge records acks in d.Apps, which the caller must have copied.
func (d *draft) acknowledge(acks []AppAck) {
	for _, a := range acks {
		if i, same := d.app(a.Name, a.Serial); same {
			d.Apps[i].Acked = max(d.Apps[i].Acked, a.Version)
			if a.Version == 0 && d.Apps[i].Dialed {
				d.Apps[i].Acked = 0
			}
		}
	}
	d.pruneTombstones()
}

// tombstoneGrace is the minimum number of log entries for which the tombstone of a deleted MEID is kept, even if every
// app has acknowledged the deletion. An older table that was delayed in the network could still arrive and bring the
// MEID back.
const tombstoneGrace = 16_384

// keptTombstones is the number of tombstones up to which none is dropped, from [Version6]. They serve applications that
// keep running while they are not in the list of apps, and are dialed again later. Every full table carries them.
const keptTombstones = 10_000

// pruneTombstones drops the tombstones that every app has acknowledged and that are older than tombstoneGrace.
func (d *draft) pruneTombstones() {
	if d.Routes.Gone.Len() == 0 || d.at <= tombstoneGrace {
		return
	}
	before := d.Routes.Gone.Len()
	if d.Version >= Version6 && before <= keptTombstones {
		return
	}
	acked := d.at - tombstoneGrace
	for _, a := range d.Apps {
		acked = min(acked, a.Acked)
	}
	d.Routes.Gone = d.Routes.Gone.Prune(acked)
	if d.Version >= Version6 && d.Routes.Gone.Len() < before {
		d.Routes.FirstPruned = cmp.Or(d.Routes.FirstPruned, d.at)
	}
}

func (o SetServing) apply(d *draft) (Result, error) {
	out := without(union(d.Distribution.Out, o.Out), o.In)
	if !slices.Equal(out, d.Distribution.Out) {
		d.Distribution.Out, d.Distribution.Version = out, d.at
	}
	if len(o.Assign) > 0 {
		d.Apps = slices.Clone(d.Apps)
	}
	d.assign(o.Assign)
	return Result{}, nil
}

// assign records assignments in d.Apps, which the caller must have copied.
func (d *draft) assign(list []Assignment) {
	for _, a := range list {
		if i, same := d.app(a.Name, a.Serial); same && d.Apps[i].Node != a.Node {
			d.Apps[i].Before, d.Apps[i].Node, d.Apps[i].Assigned = d.Apps[i].Node, a.Node, d.at
		}
	}
}

// union returns the distinct elements of a and b, sorted.
func union[E cmp.Ordered](a, b []E) []E {
	all := slices.Concat(a, b)
	slices.Sort(all)
	return slices.Compact(all)
}

// without returns the elements of a that are not in b.
func without[E cmp.Ordered](a, b []E) []E {
	return slices.DeleteFunc(slices.Clone(a), func(e E) bool { return slices.Contains(b, e) })
}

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

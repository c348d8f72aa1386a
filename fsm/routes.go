package fsm

import (
	"floe/routing"
	"floe/routing/derive"
)

// Routes holds the route table and the MEID map, with their versions and tombstones. The zero value is empty.
type Routes struct {
	// Loaded holds the routes and MEIDs that users loaded or set.
	Loaded routing.State
	// Facts holds the RIC inventory and the routes derived from it.
	Facts *derive.Facts
	// Version is the Raft index of the last change, or 0 if there was none. LoadedAt is the index of the last change to
	// Loaded.
	Version, LoadedAt uint64
	// Gone holds each deleted MEID with the index of its deletion. An RMR application keeps an MEID until it receives
	// an explicit deletion.
	Gone *routing.Tombstones
	// FirstPruned is the index at which tombstones were first dropped, or 0. An app that was added later, and already had
	// a table, may hold MEIDs that floe can no longer name. It is maintained from cluster version 6.
	FirstPruned uint64
	// MapOnly is true if MEIDs were set but there has never been a route or a loaded table. It is maintained from
	// cluster version 4.
	MapOnly bool
	// ProvisionalAt is the index at which the routes became [Routes.Provisional], or 0 if they are not. It needs [Version13].
	ProvisionalAt uint64

	union routing.State
	loads []load // uncommitted loads, longest idle first
}

// State returns the effective routes: the union of the loaded and derived routes, in which derived ones take precedence.
func (r Routes) State() routing.State { return r.union }

// Provisional reports whether routes have been derived, but are not yet [Routes.Established]. Those of a cluster version
// before 13 never are provisional.
func (r Routes) Provisional() bool { return r.ProvisionalAt != 0 }

// Established reports whether applications may rely on the cluster's routes instead of their seed files. That is so once
// a table, a route or an rtmgr configuration was loaded, or derived routes were sent to an application.
func (r Routes) Established() bool {
	return r.hasTable() && !r.Provisional() || !r.Facts.Config().Empty()
}

// WithOnlyMEIDs returns the view without its provisional routes. Its table version is the one before them, so that an
// acknowledgement of the MEIDs does not count for the routes.
func (v *View) WithOnlyMEIDs() *View {
	next := *v
	next.Routes = Routes{Facts: v.Routes.Facts, Gone: v.Routes.Gone, union: routing.State{MEIDs: v.Routes.union.MEIDs}}
	next.Distribution.Version = 0
	if next.Routes.union.MEIDs.Len()+next.Routes.Gone.Len() > 0 {
		next.Routes.Version = v.Routes.ProvisionalAt - 1
		next.Routes.MapOnly = true
	}
	return &next
}

// hasTable reports whether there has been a route or a loaded table.
func (r Routes) hasTable() bool { return r.Version != 0 && !r.MapOnly }

// empty reports whether a snapshot can omit the routes.
func (r Routes) empty() bool { return r.Version == 0 && r.Gone.Len() == 0 && len(r.loads) == 0 }

// Condition makes a route change conditional on the current version of the routes. The zero value always holds.
type Condition struct {
	Given   bool   `codec:"g,omitempty"`
	Version uint64 `codec:"v,omitempty"`
}

// AtVersion returns the condition that the routes are at version. Version 0 requires that nothing was ever loaded.
func AtVersion(version uint64) Condition { return Condition{Given: true, Version: version} }

// Check returns a refusal of kind [ErrRoutesChanged] unless c holds.
func (r Routes) Check(c Condition) error {
	switch {
	case !c.Given, c.Version == r.Version, c.Version == 0 && r.LoadedAt == 0:
		return nil
	}
	return refusef(ErrRoutesChanged, "they are at version %d, not %d", r.Version, c.Version)
}

func (o ChangeRoutes) apply(d *draft) (Result, error) {
	if err := d.Routes.Check(o.If); err != nil {
		return Result{}, err
	}
	if err := d.checkBlocks(o.Blocks); err != nil {
		return Result{}, err
	}
	next, changes, err := d.Routes.Loaded.Apply(RouteUpdate(o.Blocks))
	if err != nil {
		return Result{}, &Refusal{Kind: ErrRoutes, Detail: err.Error()}
	}
	union := d.Routes.union.Merge(next, d.Routes.derived(), changes)
	d.setLoaded(next, union, changes.MEIDs, changes, hasFullTable(o.Blocks))
	r := d.routesResult()
	r.Count = len(changes.Routes) + countDistinct(changes.MEIDs)
	return r, nil
}

// EstablishRoutes records that a node has sent provisional routes to an application.
type EstablishRoutes struct{}

// Kind implements [Op].
func (EstablishRoutes) Kind() Kind { return KindEstablishRoutes }

func (EstablishRoutes) apply(d *draft) (Result, error) {
	d.Routes.ProvisionalAt = 0
	return Result{}, nil
}

// setLoaded installs new loaded routes and their union with the derived ones, and updates the tombstones of the touched
// MEIDs. The first full table counts as a change even if it is empty, so that a seed file cannot overwrite it later.
func (d *draft) setLoaded(next, union routing.State, touched []string, c routing.Changes, table bool) {
	r := &d.Routes
	firstTable := table && (r.LoadedAt == 0 || r.MapOnly || r.Provisional())
	if c.Empty() && !firstTable {
		return
	}
	if table || next.Table.Len() > 0 {
		r.ProvisionalAt = 0
	}
	r.Loaded, r.LoadedAt, r.loads = next, d.at, nil
	d.touch(&d.loaded, c)
	d.setUnion(union, touched)
	r.MapOnly = r.MapOnly && !table
}

// setUnion installs new effective routes and updates the tombstones of the touched MEIDs.
func (d *draft) setUnion(union routing.State, touched []string) {
	r := &d.Routes
	r.union = union
	r.MapOnly = d.Version >= Version4 && (r.MapOnly || r.Version == 0) && union.Table.Len() == 0
	r.Gone = updateTombstones(r.Gone, d.at, touched, union.MEIDs)
	r.Version = d.at
}

func (d *draft) routesResult() Result {
	r := d.Routes
	return Result{Version: r.Version, Routes: r.Loaded.Table.Len(), MEIDs: r.Loaded.MEIDs.Len()}
}

// updateTombstones adds a tombstone at index at for each touched MEID that is missing from now, and removes those of
// MEIDs that exist again. An existing tombstone keeps its original index.
func updateTombstones(gone *routing.Tombstones, at uint64, touched []string, now *routing.MEIDMap) *routing.Tombstones {
	var changed []string
	for _, meid := range touched {
		if _, exists := now.Owner(meid); exists == gone.Has(meid) {
			changed = append(changed, meid)
		}
	}
	if len(changed) == 0 {
		return gone
	}
	return gone.After(at, changed, now)
}

func countDistinct(names []string) int {
	if len(names) < 2 {
		return len(names)
	}
	seen := make(map[string]struct{}, len(names))
	for _, n := range names {
		seen[n] = struct{}{}
	}
	return len(seen)
}

package fsm

import (
	"errors"
	"slices"

	"floe/routing"
	"floe/routing/derive"
)

// ChangeFacts atomically updates the RIC inventory, from which routes are derived. Its result has the same fields as
// the result of [ChangeRoutes].
type ChangeFacts struct {
	Changes []derive.Change `codec:"c"`
}

// Kind implements [Op].
func (ChangeFacts) Kind() Kind { return KindChangeFacts }

func (o ChangeFacts) needs() uint32 {
	if slices.ContainsFunc(o.Changes, func(c derive.Change) bool { return c.Kind == derive.SetUnreachable }) {
		return Version7
	}
	return versionIf(slices.ContainsFunc(o.Changes, derive.Change.NeedsExceptions), Version6)
}

func (o ChangeFacts) apply(d *draft) (Result, error) {
	next, changes, err := d.Routes.Facts.ApplyAll(o.Changes)
	switch {
	case errors.Is(err, derive.ErrMoved):
		return Result{}, &Refusal{Kind: ErrRoutesChanged, Detail: err.Error()}
	case err != nil:
		return Result{}, &Refusal{Kind: ErrRoutes, Detail: err.Error()}
	}
	if err := d.checkDerived(next.State(), changes); err != nil {
		return Result{}, err
	}
	before := d.Routes
	d.setFacts(next, changes)
	switch {
	case !next.Config().Empty():
		d.Routes.ProvisionalAt = 0
	case d.Version >= Version13 && !before.hasTable() && d.Routes.hasTable():
		d.Routes.ProvisionalAt = d.at
	}
	if !slices.Equal(before.Facts.Programs(), next.Programs()) {
		d.syncDialed()
	}
	r := d.routesResult()
	r.Count = len(changes.Routes) + countDistinct(changes.MEIDs)
	return r, nil
}

func (d *draft) setFacts(next *derive.Facts, changes routing.Changes) {
	d.Routes.Facts = next
	if !changes.Empty() {
		d.touch(&d.derived, changes)
		d.setUnion(d.Routes.union.Merge(d.Routes.Loaded, next.State(), changes), changes.MEIDs)
	}
}

// factsAt returns f with the derivation rules of the cluster version, and the routes that change as a result.
func factsAt(version uint32, f *derive.Facts) (*derive.Facts, routing.Changes, error) {
	if version < Version4 {
		return f, routing.Changes{}, nil
	}
	if version >= Version6 {
		f = f.WithExceptions()
	}
	f, answers, err := f.WithSharedAnswers()
	if err != nil || version < Version8 {
		return f, answers, err
	}
	switchRule := f.WithoutUnreachableXApps
	if version == Version8 {
		switchRule = f.WithLastSubscribers
	}
	f, changes, err := switchRule()
	changes.Routes = append(changes.Routes, answers.Routes...)
	slices.SortFunc(changes.Routes, routing.Key.Compare)
	return f, changes, err
}

// upgradeFacts brings derived routes and dialed apps up to the cluster version.
func (d *draft) upgradeFacts() error {
	next, changes, err := factsAt(d.Version, d.Routes.Facts)
	if err != nil {
		return &Refusal{Kind: ErrRoutes, Detail: err.Error()}
	}
	d.setFacts(next, changes)
	d.syncDialed()
	return nil
}

// checkDerived applies the checks of checkBlocks to the derived routes and MEIDs in c.
func (d *draft) checkDerived(s routing.State, c routing.Changes) error {
	own := d.ownListeners()
	for _, key := range c.Routes {
		for _, e := range s.Table.Entries(key) {
			r := recordOfEntry(e)
			if err := checkRecord(&r, own); err != nil {
				return &Refusal{Kind: ErrRoutes, Detail: err.Error()}
			}
		}
	}
	for _, meid := range c.MEIDs {
		if owner, ok := s.MEIDs.Owner(meid); ok && own[owner] != "" {
			return refusef(ErrRoutes, "owner %s is a listener of node %s of this cluster", owner, own[owner])
		}
	}
	return nil
}

// derived returns the routes and MEIDs that are derived from the RIC inventory.
func (r Routes) derived() routing.State { return r.Facts.State() }

// withUnion returns r with the union of the loaded and derived routes recomputed from scratch.
func (r Routes) withUnion() Routes {
	derived := r.derived()
	touched := routing.Changes{Routes: derived.Table.Keys()}
	for meid := range derived.MEIDs.All() {
		touched.MEIDs = append(touched.MEIDs, meid)
	}
	r.union = r.Loaded.Merge(r.Loaded, derived, touched)
	return r
}

package derive

import (
	"fmt"
	"slices"

	"floe/routing"
)

// Export is the form of [Facts] in snapshots. It is canonical: equal facts have equal exports.
type Export struct {
	Config        Config         `codec:"c"`
	XApps         []XApp         `codec:"x,omitempty"`
	Subscriptions []Subscription `codec:"u,omitempty"`
	E2Ts          []string       `codec:"t,omitempty"`
	// Owners lists every address that owns RANs, sorted, whether or not it is a known E2T.
	Owners []E2T   `codec:"o,omitempty"`
	Routes []Route `codec:"r,omitempty"`

	Exceptions  []Exception `codec:"ex,omitempty"`
	Unreachable []string    `codec:"un,omitempty"`
}

// Empty reports whether the inventory is empty.
func (f *Facts) Empty() bool {
	f = f.orEmpty()
	return f.config.equal(Config{}) &&
		len(f.exceptions)+len(f.unreachable)+len(f.xapps)+len(f.subs)+len(f.e2ts)+len(f.manual)+f.state.MEIDs.Len() == 0
}

// Export returns the complete inventory. The caller must not modify its lists.
func (f *Facts) Export() Export {
	f = f.orEmpty()
	x := Export{Config: f.config, XApps: f.xapps, Subscriptions: clone(f.subs), E2Ts: clone(f.e2ts), Routes: clone(f.manual)}
	x.Exceptions = clone(f.exceptions)
	x.Unreachable = clone(f.unreachable)
	owned := map[string][]string{}
	for ran, owner := range f.state.MEIDs.Sorted() {
		owned[owner] = append(owned[owner], ran)
	}
	for _, owner := range keysOf(owned) {
		x.Owners = append(x.Owners, E2T{owner, owned[owner]})
	}
	return x
}

// Import rebuilds Facts from an export. It returns an error if the export is invalid.
func Import(x Export) (*Facts, error) {
	f := &Facts{config: x.Config.own(), xapps: ownXApps(x.XApps), e2ts: sorted(x.E2Ts), unreachable: sorted(x.Unreachable)}
	var err error
	if f.subs, err = ownSubscriptions(x.Subscriptions); err != nil {
		return nil, err
	}
	if f.exceptions, err = ownExceptions(x.Exceptions); err != nil {
		return nil, err
	}
	for _, r := range x.Routes {
		f.manual = append(f.manual, r.own())
	}
	slices.SortStableFunc(f.manual, func(a, b Route) int { return a.key().Compare(b.key()) })
	if err := f.config.Check(); err != nil {
		return nil, err
	}
	for _, t := range x.E2Ts {
		if err := routing.CheckOwner(t); err != nil {
			return nil, err
		}
	}
	for _, o := range x.Owners {
		if err := f.assign(o.Address, o.RANs); err != nil {
			return nil, fmt.Errorf("RANs of %s: %w", o.Address, err)
		}
	}
	f, err = f.deriveAll(emptyFacts)
	if err != nil {
		return nil, err
	}
	f.touched = routing.Changes{}
	return f, nil
}

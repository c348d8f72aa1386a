// Package derive computes routes and MEIDs from the RIC inventory: the running xApps (reported by appmgr), the E2
// terminations (E2Ts) and their RANs (e2mgr), the subscriptions (submgr), and routes that users added manually. It
// implements the rules of rtmgr, the O-RAN route manager.
//
// [Facts] holds the inventory and is immutable. Applying a [Change] produces new Facts, and [Facts.State] returns the
// derived routes. Equal facts produce identical tables, regardless of the order of changes. Updates are incremental:
// connecting one RAN among ten thousand changes only one MEID.
//
// Like package routing, which is its only floe import, it uses no socket, disk or clock. Start reading at facts.go; the
// rules are in rules.go.
package derive

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"floe/routing"
)

// ErrMoved means that [Change.Base] is out of date: the E2Ts or subscriptions changed after the caller read them. The
// caller should read them again and retry.
var ErrMoved = errors.New("changed in the meantime")

// Facts holds the RIC inventory and the routes derived from it. It is immutable and safe to share. A nil Facts is
// empty.
type Facts struct {
	config Config
	xapps  []XApp         // sorted
	subs   []Subscription // sorted by id, none empty
	e2ts   []string       // sorted
	manual []Route        // sorted by key, and within a key in order of addition
	// rules holds the records derived from the configuration, the E2Ts and the xApps. Each key's records are in rule
	// order.
	rules   map[routing.Key][]routing.Record
	omitted []string // a description of each record left out of rules
	state   routing.State
	touched routing.Changes // changes to state made by the Change being applied

	programs      []string // see Programs
	sharedAnswers bool     // see WithSharedAnswers

	exceptions      []Exception // sorted by item
	keepsExceptions bool        // see WithExceptions

	unreachable   []string // sorted; see SetUnreachable
	lastReceivers lastReceivers
}

var emptyFacts = &Facts{}

// State returns the derived routes and MEIDs. Parts that a change did not affect keep their pointers.
func (f *Facts) State() routing.State {
	if f == nil {
		return routing.State{}
	}
	return f.state
}

// Config returns the configuration. The caller must not modify its lists.
func (f *Facts) Config() Config { return f.orEmpty().config }

// XApps returns all xApps, sorted by name. The caller must not modify the list.
func (f *Facts) XApps() []XApp { return f.orEmpty().xapps }

// Subscriptions returns all subscriptions, sorted by id. The caller must not modify the list.
func (f *Facts) Subscriptions() []Subscription { return f.orEmpty().subs }

// Routes returns the manual routes, sorted by key and then in order of addition. The caller must not modify the list.
func (f *Facts) Routes() []Route { return f.orEmpty().manual }

func (f *Facts) orEmpty() *Facts {
	if f == nil {
		return emptyFacts
	}
	return f
}

// Apply returns the facts after a change, or an error if the change is invalid. If nothing changes, it returns f
// itself. The result shares no slice with c.
func (f *Facts) Apply(c Change) (*Facts, error) {
	next, _, err := f.ApplyAll([]Change{c})
	return next, err
}

// ApplyAll applies changes in order and atomically. It also returns the keys and MEIDs that changed, as
// [routing.Edit.Commit] does.
func (f *Facts) ApplyAll(list []Change) (*Facts, routing.Changes, error) {
	now := f
	var all routing.Changes
	for i := range list {
		next, err := now.orEmpty().apply(&list[i])
		if err != nil {
			return nil, routing.Changes{}, changeError(list, i, err)
		}
		if next == nil {
			continue
		}
		now = next
		all.Routes = append(all.Routes, now.touched.Routes...)
		all.MEIDs = append(all.MEIDs, now.touched.MEIDs...)
		now.touched = routing.Changes{}
	}
	slices.SortFunc(all.Routes, routing.Key.Compare)
	all.Routes = slices.Compact(all.Routes)
	return now, all, nil
}

func changeError(list []Change, i int, err error) error {
	err = fmt.Errorf("%v: %w", list[i].Kind, err)
	if len(list) > 1 {
		return fmt.Errorf("change %d: %w", i+1, err)
	}
	return err
}

// apply returns the facts after one change, or nil if the change has no effect.
func (f *Facts) apply(c *Change) (*Facts, error) {
	if !f.keepsExceptions {
		return f.applyToLists(c)
	}
	next, err := f.applyWithExceptions(c)
	unreachable := f.unreachableAfter(c)
	if err != nil || slices.Equal(unreachable, f.unreachable) {
		return next, err
	}
	return cmp.Or(next, f).withUnreachable(unreachable)
}

// applyToLists is apply for everything but the exceptions.
func (f *Facts) applyToLists(c *Change) (*Facts, error) {
	switch c.Kind {
	case Register, Forget, SetUnreachable:
		if f.keepsExceptions {
			return nil, nil
		}
	case SetConfig:
		return f.setConfig(c.Config)
	case SetXApps:
		return f.setXApps(c.XApps)
	case PutXApps, DropXApps:
		return f.setXApps(f.xappsAfter(c))
	case Subscribe, Unsubscribe:
		return f.subscribe(c)
	case SetSubscription:
		return f.setSubscription(Subscription{c.SubID, c.Endpoints})
	case SetSubscriptions:
		return f.setSubscriptions(c)
	case PutE2T, DropE2T:
		return f.changeE2T(c)
	case Associate, Dissociate:
		return f.associate(c)
	case SetE2Ts:
		return f.setE2Ts(c)
	case AddRoute, DeleteRoute:
		return f.changeManual(c)
	}
	return nil, errors.New("this program does not know it")
}

func (f *Facts) setConfig(c *Config) (*Facts, error) {
	if c == nil {
		return nil, errors.New("no configuration given")
	}
	if err := c.Check(); err != nil {
		return nil, err
	}
	next := *f
	next.config = c.own()
	if next.config.equal(f.config) {
		return nil, nil
	}
	return next.deriveAll(f)
}

// xappsAfter returns the xApps after a PutXApps or DropXApps change.
func (f *Facts) xappsAfter(c *Change) []XApp {
	named := map[string]bool{}
	for _, x := range c.XApps {
		named[x.Name] = true
	}
	list := slices.DeleteFunc(slices.Clone(f.xapps), func(x XApp) bool { return named[x.Name] })
	if c.Kind == PutXApps {
		list = append(list, c.XApps...)
	}
	return list
}

func (f *Facts) setXApps(list []XApp) (*Facts, error) {
	next := *f
	next.xapps = ownXApps(list)
	if slices.EqualFunc(next.xapps, f.xapps, XApp.equal) {
		return nil, nil
	}
	return next.deriveRules(f)
}

// Programs returns the sorted data endpoints of all platform components, E2Ts and xApp instances. The caller must not
// modify the list.
func (f *Facts) Programs() []string { return f.orEmpty().programs }

// IsDataPort reports whether a known application or a subscriber receives messages at address.
func (f *Facts) IsDataPort(address string) bool {
	_, found := slices.BinarySearch(f.Programs(), address)
	return found ||
		slices.ContainsFunc(f.Subscriptions(), func(s Subscription) bool { return slices.Contains(s.Endpoints, address) })
}

func (f *Facts) listPrograms() []string {
	all := slices.Clone(f.e2ts)
	for _, c := range f.config.Components {
		all = append(all, c.Endpoint())
	}
	for _, x := range f.xapps {
		for _, in := range x.Instances {
			if checkProgram(in.Endpoint()) == nil {
				all = append(all, in.Endpoint())
			}
		}
	}
	return sorted(all)
}

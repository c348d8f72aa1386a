package derive

import (
	"fmt"
	"maps"
	"slices"

	"floe/routing"
)

// applyWithExceptions is like applyToLists, but also moves the items that the change names to their new states.
func (f *Facts) applyWithExceptions(c *Change) (*Facts, error) {
	t := transitions{f, map[Item]Exception{}}
	if err := t.collect(c); err != nil {
		return nil, err
	}
	exceptions, rerouted := t.result()
	if slices.Equal(exceptions, f.exceptions) {
		return f.applyToLists(c)
	}
	staged, checked := *f, *c
	staged.exceptions, checked.Base = exceptions, ""
	if c.Kind == Forget {
		staged.xapps = withoutInstances(f.xapps, func(in Instance) bool {
			return in.Endpoint() == c.Endpoint && f.Is(xappAt(c.Endpoint), Withheld)
		})
		staged.e2ts = slices.DeleteFunc(clone(f.e2ts), func(address string) bool {
			return address == c.Endpoint && f.Is(e2tAt(address), Withheld)
		})
	}
	next, err := staged.applyToLists(&checked)
	if err != nil {
		return nil, err
	}
	if next == nil {
		next = &staged
	}
	return next.deriveItems(f, rerouted)
}

// deriveItems recomputes the routes that depend on the items.
func (f *Facts) deriveItems(was *Facts, items []Item) (*Facts, error) {
	var keys []routing.Key
	rules := false
	for _, it := range items {
		switch it.Kind {
		case XAppItem, E2TItem:
			rules = true
			for _, sub := range f.subscriptionsOf(it.Endpoint) {
				keys = append(keys, f.config.subscriptionKeys(sub.SubID)...)
			}
		case SubscriptionItem:
			keys = append(keys, f.config.subscriptionKeys(it.SubID)...)
		}
	}
	if rules {
		if _, err := f.deriveRules(was); err != nil {
			return nil, err
		}
	}
	return f.derive(keys)
}

// transitions collects the new states of items for one change.
type transitions struct {
	was *Facts
	to  map[Item]Exception
}

func (t transitions) set(it Item, state ItemState) { t.to[it] = Exception{Item: it, State: state} }

// collect finds the transitions of c. A change that replaces a part of the inventory brings its own exceptions. Every
// other change is a call, which decides about the items that it names.
func (t transitions) collect(c *Change) error {
	switch c.Kind {
	case SetXApps, SetE2Ts, SetSubscriptions:
		return t.replacePart(c)
	case PutXApps:
		t.xapps(t.was.xappsAfter(c), Removed)
	case DropXApps:
		t.xapps(t.was.xappsAfter(c), Removed)
		staying := endpointsOf(t.was.xappsAfter(c))
		for endpoint := range endpointsOf(c.XApps) { // floe may have missed its registration
			if !staying[endpoint] {
				t.leave(endpoint, Removed)
			}
		}
	case Register:
		t.set(xappAt(c.Endpoint), Active)
		t.revive(c.Endpoint)
	case Forget:
		t.setWithheld(c.Endpoint, Absent)
		t.orphan(c.Endpoint)
	case Subscribe:
		t.revive(c.Endpoint)
		t.set(subscriber(c.SubID, c.Endpoint), Active)
	case Unsubscribe:
		if (Subscription{c.SubID, []string{c.Endpoint}}).check() == nil {
			t.set(subscriber(c.SubID, c.Endpoint), Removed)
		}
	case SetSubscription:
		t.subscribers(c.SubID, sorted(c.Endpoints))
	case PutE2T:
		t.set(e2tAt(c.E2T), Active)
		t.associate(c.E2T, c.RANs)
	case Associate:
		t.associate(c.E2T, c.RANs)
	case DropE2T:
		t.set(e2tAt(c.E2T), Removed)
		t.dissociate(c.E2T, nil)
	case Dissociate:
		t.dissociate(c.E2T, c.RANs)
	}
	return nil
}

func (t transitions) replacePart(c *Change) error {
	if c.Base != "" && c.Base != t.was.Mark(c.Kind) {
		return ErrMoved
	}
	list, err := ownExceptions(c.Exceptions)
	if err != nil {
		return err
	}
	for _, e := range t.was.exceptions {
		if e.Item.Kind.Part() == c.Kind {
			t.set(e.Item, Active)
		}
	}
	if c.Kind == SetXApps {
		t.xapps(c.XApps, Absent)
	}
	for _, e := range list {
		if e.Item.Kind.Part() != c.Kind {
			return fmt.Errorf("%v is not one of them", e.Item)
		}
		t.to[e.Item] = e
	}
	return nil
}

// xapps makes subscriptions follow the instances that list adds or lacks. The latter get the state gone.
func (t transitions) xapps(list []XApp, gone ItemState) {
	before, after := endpointsOf(t.was.xapps), endpointsOf(list)
	for endpoint := range before {
		if !after[endpoint] {
			t.leave(endpoint, gone)
		}
	}
	for endpoint := range after {
		if !before[endpoint] {
			t.set(xappAt(endpoint), Active)
			t.revive(endpoint)
		}
	}
}

func endpointsOf(list []XApp) map[string]bool {
	all := map[string]bool{}
	for _, x := range list {
		for _, in := range x.Instances {
			all[in.Endpoint()] = true
		}
	}
	return all
}

func (t transitions) leave(endpoint string, state ItemState) {
	t.set(xappAt(endpoint), state)
	t.orphan(endpoint)
}

func (t transitions) orphan(endpoint string) {
	for _, it := range t.was.subscriptionsOf(endpoint) {
		t.set(it, Orphaned)
	}
}

// revive restores the routes of an xApp that has registered or subscribed.
func (t transitions) revive(endpoint string) {
	for _, e := range t.was.exceptions {
		if e.Item.Endpoint == endpoint && e.State.withholds() && e.Item.Kind.Part() != SetE2Ts {
			t.set(e.Item, Active)
		}
	}
}

func (t transitions) setWithheld(endpoint string, state ItemState) {
	for _, e := range t.was.exceptions {
		if e.Item.Endpoint == endpoint && e.State == Withheld {
			t.set(e.Item, state)
		}
	}
}

// subscribers handles a new list of subscribers. Only those that it adds have subscribed: submgr repeats the others,
// even if they have left.
func (t transitions) subscribers(id int32, endpoints []string) {
	var before []string
	if i, found := t.was.findSubscription(id); found {
		before = t.was.subs[i].Endpoints
	}
	added := Active
	for _, endpoint := range before {
		if slices.Contains(endpoints, endpoint) {
			added = Merged
		} else {
			t.set(subscriber(id, endpoint), Removed)
		}
	}
	for _, endpoint := range endpoints {
		if !slices.Contains(before, endpoint) {
			t.revive(endpoint)
			t.set(subscriber(id, endpoint), added)
		}
	}
}

func (t transitions) associate(e2t string, rans []string) {
	if t.was.Is(e2tAt(e2t), Withheld) {
		t.set(e2tAt(e2t), Active)
	}
	list := t.was.exceptions
	for _, ran := range rans {
		if owner, ok := t.was.state.MEIDs.Owner(ran); ok && owner != e2t {
			t.set(ranAt(ran, owner), Removed)
		}
		for i, _ := findException(list, ranAt(ran, "")); i < len(list) && list[i].Item.RAN == ran; i++ {
			if it := list[i].Item; it.Endpoint == e2t {
				t.set(it, Active)
			} else {
				t.set(it, Removed)
			}
		}
	}
}

func (t transitions) dissociate(e2t string, rans []string) {
	if len(rans) == 0 {
		rans = t.was.ransOf(e2t)
		for _, e := range t.was.exceptions {
			if e.Item.Kind == RANItem && e.Item.Endpoint == e2t {
				rans = append(rans, e.Item.RAN)
			}
		}
	}
	for _, ran := range rans {
		t.set(ranAt(ran, e2t), Removed)
	}
}

// result returns the new list of exceptions, and the items that gain or lose their routes through it.
func (t transitions) result() (list []Exception, rerouted []Item) {
	rest := t.was.exceptions
	if len(t.to) == 0 {
		return rest, nil
	}
	list = make([]Exception, 0, len(rest)+len(t.to))
	for _, it := range slices.SortedFunc(maps.Keys(t.to), Item.Compare) {
		i, found := findException(rest, it)
		list, rest = append(list, rest[:i]...), rest[i:]
		withheld := found && rest[0].State.withholds()
		if found {
			rest = rest[1:]
		}
		e := t.to[it]
		if e.State.Exceptional() {
			list = append(list, e)
		}
		if withheld != e.State.withholds() {
			rerouted = append(rerouted, it)
		}
	}
	return append(list, rest...), rerouted
}

package derive

import (
	"slices"

	"floe/routing"
)

// The RMR library dials a receiver inside each send. A receiver whose host is gone therefore blocks the sender for
// seconds, and delays the copies for all others. This file takes such receivers out of the derived routes.

// lastReceivers selects the routes that stay complete if none of their receivers is reachable. Older logs replay with
// the older rules.
type lastReceivers uint8

const (
	keptExceptInSubscriptions lastReceivers = iota
	keptEverywhere                          // see WithLastSubscribers
	keptExceptXApps                         // see WithoutUnreachableXApps
)

// Unreachable returns the sorted endpoints that get no copies; see [SetUnreachable]. The caller must not modify the list.
func (f *Facts) Unreachable() []string { return f.orEmpty().unreachable }

// WithLastSubscribers switches to the rule of cluster version 8: like other routes, a subscription that has no
// reachable receiver stays complete. It also returns the routes that change as a result.
func (f *Facts) WithLastSubscribers() (*Facts, routing.Changes, error) {
	return f.orEmpty().withLastReceivers(keptEverywhere)
}

// WithoutUnreachableXApps switches to the rule of cluster version 9: an unreachable xApp leaves every derived route, even
// as its last receiver. It also returns the routes that change as a result.
func (f *Facts) WithoutUnreachableXApps() (*Facts, routing.Changes, error) {
	return f.orEmpty().withLastReceivers(keptExceptXApps)
}

func (f *Facts) withLastReceivers(rule lastReceivers) (*Facts, routing.Changes, error) {
	next := *f
	next.lastReceivers = rule
	var affected []Item
	for _, endpoint := range next.unreachable {
		affected = append(affected, xappAt(endpoint))
	}
	_, err := next.deriveItems(f, affected)
	if err != nil {
		return nil, routing.Changes{}, err
	}
	changes := next.touched
	next.touched = routing.Changes{}
	return &next, changes, nil
}

// Receivers returns the sorted endpoints of the xApps, E2Ts and platform components that derived routes can lead to,
// reachable or not.
func (f *Facts) Receivers() []string {
	f = f.orEmpty()
	all := slices.Concat(f.XAppEndpoints(), f.routedE2Ts())
	for _, records := range f.rules {
		for _, r := range records {
			all = append(all, slices.Concat(r.Groups...)...)
		}
	}
	return sorted(all)
}

// SharedReceivers returns the sorted endpoints that are not the only candidates for a route, reachable or not.
// Several xApps always count, because they share the E2 terminations.
func (f *Facts) SharedReceivers() []string {
	f = f.orEmpty()
	var all []string
	for _, records := range f.rules {
		var receivers []string
		for _, r := range records {
			receivers = append(receivers, slices.Concat(r.Groups...)...)
		}
		if distinct := sorted(receivers); len(distinct) > 1 {
			all = append(all, distinct...)
		}
	}
	if xapps := f.XAppEndpoints(); len(xapps) > 1 {
		all = append(all, xapps...)
	}
	return sorted(all)
}

// XAppEndpoints returns the sorted endpoints of the xApps that are registered or have a subscription, unless their
// routes are withheld.
func (f *Facts) XAppEndpoints() []string {
	f = f.orEmpty()
	var all []string
	for _, x := range f.routedXApps() {
		for _, in := range x.Instances {
			if checkProgram(in.Endpoint()) == nil {
				all = append(all, in.Endpoint())
			}
		}
	}
	for _, s := range f.subs {
		all = append(all, f.routedSubscribers(s)...)
	}
	return sorted(all)
}

// unreachableAfter returns the unreachable endpoints after a change. An application that causes a call is running, and
// needs its routes at once.
func (f *Facts) unreachableAfter(c *Change) []string {
	var running []string
	switch c.Kind {
	case SetUnreachable:
		return sorted(c.Endpoints)
	case Register, Subscribe:
		running = []string{c.Endpoint}
	case PutE2T, Associate:
		running = []string{c.E2T}
	case SetSubscription:
		running = c.Endpoints
		if i, found := f.findSubscription(c.SubID); found { // submgr repeats the earlier subscribers, even dead ones
			running = without(running, f.subs[i].Endpoints)
		}
	}
	return without(f.unreachable, running)
}

func without(list, unwanted []string) []string {
	return slices.DeleteFunc(clone(list), func(s string) bool { return slices.Contains(unwanted, s) })
}

// withUnreachable returns a copy of f with other unreachable endpoints.
func (f *Facts) withUnreachable(endpoints []string) (*Facts, error) {
	next := *f
	next.unreachable = endpoints
	var changed []Item
	for _, endpoint := range slices.Concat(without(endpoints, f.unreachable), without(f.unreachable, endpoints)) {
		changed = append(changed, xappAt(endpoint)) // covers the routes of an E2T too
	}
	return next.deriveItems(f, changed)
}

// reachableCopies returns records without their unreachable receivers. A record that has no other receiver is left out if
// it leads to xApps. A record for E2Ts or a platform component stays complete, because the RIC cannot work without them.
// Each group of a derived record has one member.
func (f *Facts) reachableCopies(records []routing.Record) []routing.Record {
	if len(f.unreachable) == 0 {
		return records
	}
	var kept []routing.Record
	for _, r := range records {
		receivers := slices.Concat(r.Groups...)
		if reachable := without(receivers, f.unreachable); len(reachable) > 0 {
			r.Groups = each(reachable)
		} else if f.lastReceivers == keptExceptXApps && slices.ContainsFunc(receivers, f.isRegisteredXApp) {
			continue
		}
		kept = append(kept, r)
	}
	return kept
}

func (f *Facts) isRegisteredXApp(endpoint string) bool {
	return slices.ContainsFunc(f.xapps, func(x XApp) bool {
		return slices.ContainsFunc(x.Instances, func(in Instance) bool { return in.Endpoint() == endpoint })
	})
}

// reachableLast reorders instances, so that a rule in which the last xApp wins picks a reachable one.
func reachableLast(instances []Instance, unreachable []string) []Instance {
	var first, last []Instance
	for _, in := range instances {
		if slices.Contains(unreachable, in.Endpoint()) {
			first = append(first, in)
		} else {
			last = append(last, in)
		}
	}
	return append(first, last...)
}

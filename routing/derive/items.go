package derive

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// ItemKind is the type of an [Item]. The numbers are stored.
type ItemKind uint8

// The kinds of item.
const (
	XAppItem         ItemKind = 1 // an instance of an xApp
	E2TItem          ItemKind = 2
	RANItem          ItemKind = 3 // a RAN at one E2T
	SubscriptionItem ItemKind = 4 // one xApp's share of a subscription
)

// Part returns the kind of change that replaces all items of kind k, or 0 if k is unknown.
func (k ItemKind) Part() Kind {
	switch k {
	case XAppItem:
		return SetXApps
	case E2TItem, RANItem:
		return SetE2Ts
	case SubscriptionItem:
		return SetSubscriptions
	}
	return 0
}

// Item is one element of the inventory that a manager reports.
type Item struct {
	Kind     ItemKind `codec:"k"`
	RAN      string   `codec:"r,omitempty"`
	SubID    int32    `codec:"i,omitempty"`
	Endpoint string   `codec:"e"` // the application to which its routes lead
}

// String names the item for operators.
func (it Item) String() string {
	switch it.Kind {
	case XAppItem:
		return "xApp " + it.Endpoint
	case E2TItem:
		return "E2T " + it.Endpoint
	case RANItem:
		return "RAN " + it.RAN + " at " + it.Endpoint
	}
	return fmt.Sprintf("subscription %d of %s", it.SubID, it.Endpoint)
}

// Compare orders items by kind, RAN, subscription id and endpoint.
func (it Item) Compare(o Item) int {
	return cmp.Or(cmp.Compare(it.Kind, o.Kind), strings.Compare(it.RAN, o.RAN), cmp.Compare(it.SubID, o.SubID),
		strings.Compare(it.Endpoint, o.Endpoint))
}

// ItemState is the state of an [Item]. The numbers are stored. transport/nbi/DESIGN.md has the transitions.
type ItemState uint8

// The states of an item.
const (
	Absent   ItemState = 0 // not in the inventory
	Active   ItemState = 1 // it has its routes
	Merged   ItemState = 2 // it has its routes: a call added it to a subscription, and no list has shown that yet
	Withheld ItemState = 3 // no routes, because it is unlisted and unreachable
	Orphaned ItemState = 4 // no routes, because the subscription's xApp has left
	Removed  ItemState = 5 // not in the inventory: a call removed it, and a list may still show it
)

// Held reports whether an item in state s is in the inventory, with or without routes.
func (s ItemState) Held() bool { return s != Absent && s != Removed }

// Exceptional reports whether an item in state s needs an [Exception].
func (s ItemState) Exceptional() bool { return s >= Merged && s <= Removed }

func (s ItemState) withholds() bool { return s == Withheld || s == Orphaned }

// Exception records an item that is neither [Active] nor [Absent]. A withheld RAN exists only as its exception, because
// the MEID map is the list of RANs.
type Exception struct {
	Item  Item      `codec:"i"`
	State ItemState `codec:"s"`
	// Since is when the item's time to expire began, in Unix nanoseconds by the leader's clock, or 0.
	Since int64 `codec:"t,omitempty"`
}

// WithExceptions returns facts whose changes maintain exceptions. Like [Facts.WithSharedAnswers], it is a separate step
// that an [Export] does not record.
func (f *Facts) WithExceptions() *Facts {
	next := *f.orEmpty()
	next.keepsExceptions = true
	return &next
}

// KeepsExceptions reports whether f descends from [Facts.WithExceptions].
func (f *Facts) KeepsExceptions() bool { return f.orEmpty().keepsExceptions }

// Exceptions returns all exceptions, sorted by item. The caller must not modify the list.
func (f *Facts) Exceptions() []Exception { return f.orEmpty().exceptions }

// Is reports whether an item has an exception with the given state.
func (f *Facts) Is(it Item, state ItemState) bool {
	i, found := findException(f.Exceptions(), it)
	return found && f.exceptions[i].State == state
}

func findException(list []Exception, it Item) (int, bool) {
	return slices.BinarySearchFunc(list, it, func(e Exception, it Item) int { return e.Item.Compare(it) })
}

// ownExceptions returns a validated and sorted copy of list.
func ownExceptions(list []Exception) ([]Exception, error) {
	list = clone(list)
	slices.SortStableFunc(list, func(a, b Exception) int { return a.Item.Compare(b.Item) })
	for i, e := range list {
		repeated := i > 0 && list[i-1].Item == e.Item
		if repeated || e.Item.Kind.Part() == 0 || !e.State.Exceptional() {
			return nil, fmt.Errorf("invalid exception for %v", e.Item)
		}
	}
	return list, nil
}

func xappAt(endpoint string) Item { return Item{Kind: XAppItem, Endpoint: endpoint} }
func e2tAt(endpoint string) Item  { return Item{Kind: E2TItem, Endpoint: endpoint} }
func ranAt(ran, e2t string) Item  { return Item{Kind: RANItem, RAN: ran, Endpoint: e2t} }

func subscriber(id int32, endpoint string) Item {
	return Item{Kind: SubscriptionItem, SubID: id, Endpoint: endpoint}
}

// routedE2Ts returns the E2Ts that have routes.
func (f *Facts) routedE2Ts() []string {
	return slices.DeleteFunc(clone(f.e2ts), func(address string) bool { return f.Is(e2tAt(address), Withheld) })
}

// routedXApps returns the xApps with only the instances that have routes.
func (f *Facts) routedXApps() []XApp {
	return withoutInstances(f.xapps, func(in Instance) bool { return f.Is(xappAt(in.Endpoint()), Withheld) })
}

// withoutInstances returns a copy of list without the matching instances, and without the xApps that had no others.
func withoutInstances(list []XApp, matches func(Instance) bool) (out []XApp) {
	for _, x := range list {
		had := len(x.Instances)
		if x.Instances = slices.DeleteFunc(clone(x.Instances), matches); len(x.Instances) > 0 || had == 0 {
			out = append(out, x)
		}
	}
	return out
}

// routedSubscribers returns the endpoints of s that have routes.
func (f *Facts) routedSubscribers(s Subscription) []string {
	return slices.DeleteFunc(clone(s.Endpoints), func(endpoint string) bool {
		it := subscriber(s.SubID, endpoint)
		return f.Is(it, Withheld) || f.Is(it, Orphaned) || f.Is(xappAt(endpoint), Withheld)
	})
}

// subscriptionsOf returns the items of an xApp's subscriptions.
func (f *Facts) subscriptionsOf(endpoint string) (items []Item) {
	for _, s := range f.subs {
		if slices.Contains(s.Endpoints, endpoint) {
			items = append(items, subscriber(s.SubID, endpoint))
		}
	}
	return items
}

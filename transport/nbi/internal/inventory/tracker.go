package inventory

import (
	"maps"
	"slices"
	"time"

	"floe/routing/derive"
)

// Tracker follows the responses of one manager. It holds only evidence, so a new leader starts with the zero value.
type Tracker struct {
	last      List               // nil before the first response
	disputes  map[slot][]opinion // where the last response differed from the inventory
	since     map[slot]time.Time // when each of those disputes took its present form
	missing   []derive.Item      // see Missing
	ended     List               // see noteEnded
	confirmed map[derive.Item]listing
}

// Round is the input of one step.
type Round struct {
	Items Items
	// List is the manager's new response, or nil if there is none.
	List List
	// Unpolled is set if the manager's address is unknown, so that only calls count.
	Unpolled bool
	// Standby is set while the manager makes its calls to another route manager.
	Standby bool
	// Reach holds the results for [Tracker.Suspects].
	Reach  map[string]Reach
	Now    time.Time
	Expire time.Duration
	// Lasting is how long a manager may take to store what it has reported in a call.
	Lasting time.Duration
	// PresentSince is when this node returned from its last cut or pause. Earlier time does not count towards Expire.
	PresentSince time.Time
}

// slot is what items compete for: a RAN or a subscription id. Any other item has a slot of its own.
type slot derive.Item

func slotOf(it derive.Item) slot {
	if it.Kind == derive.RANItem || it.Kind == derive.SubscriptionItem {
		it.Endpoint = ""
	}
	return slot(it)
}

// opinion is what both sides hold about one item of a slot.
type opinion struct {
	item                  derive.Item
	held, removed, listed bool
	e2tRemoved            bool // a call removed the E2T at its endpoint
}

// Step returns the items after a round.
func (t *Tracker) Step(r Round) Items {
	if r.List != nil {
		t.observe(r)
	}
	out := make(Items, len(r.Items))
	for it := range allItems(r) {
		e := evidence{t.listingOf(it, r), r.Reach[it.Endpoint], r.Now, r.Expire, r.PresentSince}
		if record := next(it.Kind, r.Items[it], e); record.State != derive.Absent {
			out[it] = record
		}
	}
	return out
}

func allItems(r Round) List {
	all := make(List, len(r.Items))
	maps.Copy(all, r.List)
	for it := range r.Items {
		all[it] = true
	}
	return all
}

func (t *Tracker) listingOf(it derive.Item, r Round) listing {
	state := r.Items[it].State
	routed := state == derive.Active || state == derive.Merged
	switch {
	case r.Unpolled && routed:
		return listed
	case r.Unpolled:
		return unlisted
	case r.List == nil:
		return undecided
	case r.List[it] && state.Held():
		return listed
	}
	return t.confirmed[it]
}

// observe compares a response with the inventory. e2mgr and submgr call before they update their lists, so a difference
// counts only if two responses in a row show it, with neither side changed. There are two exceptions for new items:
// the first response, so that a new cluster does not wait, and xApps, which appmgr lists before it calls.
func (t *Tracker) observe(r Round) {
	t.noteEnded(r)
	disputes := findDisputes(r)
	t.confirmed = map[derive.Item]listing{}
	t.missing = nil
	since := map[slot]time.Time{}
	for s, opinions := range disputes {
		unchanged := slices.Equal(opinions, t.disputes[s])
		since[s] = r.Now
		if unchanged {
			since[s] = t.since[s]
		}
		isNew := !slices.ContainsFunc(opinions, func(o opinion) bool { return o.held || o.removed })
		trusted := t.last == nil || s.Kind == derive.XAppItem
		if isNew && trusted || unchanged {
			t.decide(opinions, r, r.Now.Sub(since[s]) >= r.Lasting)
		}
	}
	t.last, t.disputes, t.since = r.List, disputes, since
}

// findDisputes returns the slots in which a response and the inventory differ, or that have a removed item.
func findDisputes(r Round) map[slot][]opinion {
	all, disputes := allItems(r), map[slot][]opinion{}
	for it := range all {
		if !r.List[it] || !r.Items[it].State.Held() {
			disputes[slotOf(it)] = nil
		}
	}
	for it := range all {
		if opinions, disputed := disputes[slotOf(it)]; disputed {
			state := r.Items[it].State
			e2t := derive.Item{Kind: derive.E2TItem, Endpoint: it.Endpoint}
			disputes[slotOf(it)] = append(opinions, opinion{
				item: it, held: state.Held(), removed: state == derive.Removed, listed: r.List[it],
				e2tRemoved: r.Items[e2t].State == derive.Removed,
			})
		}
	}
	for _, opinions := range disputes {
		slices.SortFunc(opinions, func(a, b opinion) int { return a.item.Compare(b.item) })
	}
	return disputes
}

// decide records the listing of each item in a slot whose difference is confirmed. An entry that contradicts a call is
// taken to be older than the call, unless the difference is lasting and the entry's application is running.
func (t *Tracker) decide(opinions []opinion, r Round, lasting bool) {
	isMissing := func(o opinion) bool { return lasting && o.listed && !o.held }
	isUpheld := func(o opinion) bool { return isMissing(o) && r.Reach[o.item.Endpoint] == Up }
	var hasOwner, hasNewOwner, outdated bool // all describe the manager's side
	for _, o := range opinions {
		if o.listed {
			hasOwner, hasNewOwner = true, hasNewOwner || !o.held
		}
		if o.listed && !isUpheld(o) {
			outdated = outdated || o.removed || o.e2tRemoved
		}
		if isMissing(o) && !isUpheld(o) {
			t.missing = append(t.missing, o.item)
		}
	}
	for _, o := range opinions {
		predatesMerge := r.Items[o.item].State == derive.Merged && !hasNewOwner
		switch {
		case isUpheld(o):
			t.confirmed[o.item] = upheld
		case o.listed && outdated && !o.removed: // the entry is older than a call
		case o.listed:
			t.confirmed[o.item] = listed
		case t.ended[o.item], hasOwner && !outdated && !predatesMerge:
			t.confirmed[o.item] = replaced
		default:
			t.confirmed[o.item] = unlisted
		}
	}
}

// noteEnded records the RANs and subscriptions that have left a list which kept other items. Such a manager has not
// lost its database, so in standby this stands for the call that went to the other route manager.
func (t *Tracker) noteEnded(r Round) {
	if t.ended == nil || !r.Standby {
		t.ended = List{}
	}
	maps.DeleteFunc(t.ended, func(it derive.Item, _ bool) bool { return r.List[it] || !r.Items[it].State.Held() })
	intact := false
	for it := range t.last {
		intact = intact || r.List[it]
	}
	if !r.Standby || !intact {
		return
	}
	for it := range t.last {
		if !r.List[it] && slotOf(it) != slot(it) {
			t.ended[it] = true
		}
	}
}

// Suspects returns the endpoints to probe before a round, which will have a list if polling is set.
func (t *Tracker) Suspects(items Items, polling bool) map[string]bool {
	endpoints := map[string]bool{}
	for it, r := range items {
		var suspect bool
		switch r.State {
		case derive.Withheld:
			suspect = true
		case derive.Active, derive.Merged:
			suspect = polling && t.disputes[slotOf(it)] != nil && !t.last[it]
		}
		if suspect {
			endpoints[it.Endpoint] = true
		}
	}
	for it := range t.last {
		if polling && t.disputes[slotOf(it)] != nil && !items[it].State.Held() {
			endpoints[it.Endpoint] = true
		}
	}
	return endpoints
}

// Differs reports whether the last response differed from the inventory.
func (t *Tracker) Differs() bool { return len(t.disputes) > 0 }

// Kept returns the sorted items that have routes although the manager does not list them.
func (t *Tracker) Kept(items Items) (kept []derive.Item) {
	for it, l := range t.confirmed {
		if state := items[it].State; l == unlisted && (state == derive.Active || state == derive.Merged) {
			kept = append(kept, it)
		}
	}
	slices.SortFunc(kept, derive.Item.Compare)
	return kept
}

// Missing returns the items that the manager has long listed, but that a call removed and no probe has reached since.
func (t *Tracker) Missing() []derive.Item { return t.missing }

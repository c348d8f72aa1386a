package inventory

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/routing/derive"
)

// named holds the items of these tests. A name is the slot and then the endpoint.
var named = map[string]derive.Item{
	"xa": {Kind: derive.XAppItem, Endpoint: "a"},
	"xb": {Kind: derive.XAppItem, Endpoint: "b"},
	"ea": {Kind: derive.E2TItem, Endpoint: "a"},
	"eb": {Kind: derive.E2TItem, Endpoint: "b"},
	"ga": {Kind: derive.RANItem, RAN: "g", Endpoint: "a"},
	"gb": {Kind: derive.RANItem, RAN: "g", Endpoint: "b"},
	"1a": {Kind: derive.SubscriptionItem, SubID: 1, Endpoint: "a"},
	"1b": {Kind: derive.SubscriptionItem, SubID: 1, Endpoint: "b"},
	"1c": {Kind: derive.SubscriptionItem, SubID: 1, Endpoint: "c"},
	"2b": {Kind: derive.SubscriptionItem, SubID: 2, Endpoint: "b"},
}

// itemsOf parses names, each followed by the initial of its state.
func itemsOf(text string) Items {
	items := Items{}
	for _, word := range strings.Fields(text) {
		items[named[word[:2]]] = Record{State: derive.ItemState(strings.Index("-AMWOR", word[2:]))}
	}
	return items
}

// play runs rounds a minute apart. A round names the listed items and its conditions, or is "=ITEMS" for a call.
// Applications are up, unless the round says "down".
func play(t *Tracker, items Items, rounds string) Items {
	for i, round := range strings.Split(rounds, ",") {
		if text, isCall := strings.CutPrefix(round, " ="); isCall {
			items = itemsOf(text)
			continue
		}
		has := func(word string) bool { return slices.Contains(strings.Fields(round), word) }
		r := Round{
			Items: items, List: List{}, Unpolled: has("unpolled"), Standby: has("standby"),
			Reach: map[string]Reach{}, Now: time.Unix(int64(60+60*i), 0), Expire: 2 * time.Minute, Lasting: 2 * time.Minute,
		}
		for name, it := range named {
			if has(name) {
				r.List[it] = true
			}
		}
		if r.Unpolled || has("failed") {
			r.List = nil
		}
		for endpoint := range t.Suspects(items, true) {
			if r.Reach[endpoint] = Up; has("down") {
				r.Reach[endpoint] = Down
			}
		}
		items = t.Step(r)
	}
	return items
}

func TestTrackerActsOnlyOnConfirmedDifferences(t *testing.T) {
	for _, c := range []struct{ name, from, rounds, want, kept string }{
		{"the first list adds at once", "", "1a", "1aA", ""},
		{"a later list does not", "", "-, 1a", "", ""},
		{"two lists do", "", "-, 1a, 1a", "1aA", ""},
		{"an xApp counts at once", "", "-, xa", "xaA", ""},
		{"the first list replaces nothing", "1aA", "1b", "1aA", ""},
		{"the first list ends no removal", "1aR", "-", "1aR", ""},
		{"a reused id has one owner", "1aA", "1b, 1b", "1bA", ""},
		{"a RAN moves", "gaA", "gb, gb", "gbA", ""},
		{"a list that changes confirms nothing", "1aA", "1b, 1c", "1aA", ""},
		{"nor one with a call in between", "1aA", "1b, =1cA, 1b", "1cA", ""},
		{"what runs stays", "1aA 1bM 1cA 2bA", "-, -", "1aA 1bM 1cA 2bA", "1a 1b 1c 2b"},
		{"E2Ts do not compete", "eaA", "eb, eb", "eaA ebA", "ea"},
		{"what is down is withheld", "1aA 1bM", "down, down", "1aW 1bW", ""},
		{"but not after a failed poll", "1aA", "-, -, failed down", "1aA", "1a"},
		{"a failed poll keeps the evidence", "1aA", "1b, failed, 1b", "1bA", ""},
		{"it returns without a list", "1aW", "failed", "1aA", ""},
		{"it returns with the list", "1aW", "1a down", "1aA", ""},
		{"it waits for its expiry", "1aA", "down, down, down", "1aW", ""},
		{"it expires", "1aA", "down, down, down, down", "", ""},
		{"an orphan expires", "1aO", "-, -, -, -", "", ""},
		{"from when it was confirmed as unlisted", "1aO", "-, -, 1a, -, -, -", "1aO", ""},
		{"a list from before a call", "1aR 1bA", "1a 1c, 1a 1c", "1aR 1bA", "1b"},
		{"a list with a deleted E2T", "eaR gbA", "ea ga, ea ga", "eaR gbA", "gb"},
		{"a list from before a merge", "1aA 1bM", "1a, 1a", "1aA 1bM", "1b"},
		{"a list from after a merge", "1bM 1cA", "1a 1c, 1a 1c", "1aA 1cA", ""},
		{"a subscriber has left", "1aA 1bA", "1a, 1a", "1aA", ""},
		{"an xApp has registered again", "xaR", "xa, xa", "xaA", ""},
		{"a lasting entry outweighs a call", "gaR", "ga, ga, ga", "gaA", ""},
		{"unless its application is down", "gaR gbA", "ga, ga, ga down", "gaR gbW", ""},
		{"or the list lacked it in between", "gaR", "ga, ga, -, ga, ga", "gaR", ""},
		{"or its E2T was deleted in between", "eaA gaR", "ea ga, ea ga, =eaR gaR, ea ga", "eaR gaR", ""},
		{"a lasting entry takes a RAN back", "eaR gbA", "ea ga, ea ga, ea ga", "eaA gaA", ""},
		{"and a subscription id", "1aR 1bA", "1a 1c, 1a 1c, 1a 1c", "1aA 1cA", ""},
		{"but revives no orphan", "1aO 1bR 2bA", "1a 1b 2b, 1a 1b 2b, 1a 1b 2b", "1aO 1bA 2bA", ""},
		{"no manager", "1aA 1bM 1cR", "unpolled", "1aA 1bA", ""},
		{"a deletion in standby", "1aA 2bA", "1a 2b, 2b standby, 2b standby", "2bA", ""},
		{"standby from the start", "", "1a 1b 1c 2b standby, 2b standby, 2b standby", "2bA", ""},
		{"standby begins after the deletion", "1aA 2bA", "1a 2b, 2b, 2b standby", "1aA 2bA", "1a"},
		{"the same without standby", "1aA 2bA", "1a 2b, 2b, 2b", "1aA 2bA", "1a"},
		{"standby ends meanwhile", "1aA 2bA", "1a 2b, 2b standby, 2b", "1aA 2bA", "1a"},
		{"an E2T stays in standby", "eaA ebA", "ea eb, eb standby, eb standby", "eaA ebA", "ea"},
		{"the database restarts in standby", "1aA 2bA", "1a 2b, 2b standby, 1a 2b standby, standby, standby", "1aA 2bA", "1a 2b"},
		{"an import brings a deleted item back", "1aA 2bA", "1a 2b, 2b standby, =2bA, 2b standby, =1aA, standby, standby", "1aA", "1a"},
	} {
		var tracker Tracker
		got := play(&tracker, itemsOf(c.from), c.rounds)
		if !maps.EqualFunc(got, itemsOf(c.want), func(a, b Record) bool { return a.State == b.State }) {
			t.Errorf("%s: items %v, want %s", c.name, got, c.want)
		}
		same := func(it derive.Item, name string) bool { return it == named[name] }
		if kept := tracker.Kept(got); !slices.EqualFunc(kept, strings.Fields(c.kept), same) {
			t.Errorf("%s: kept %v, want %s", c.name, kept, c.kept)
		}
	}
}

func TestTrackerProbesOnlyWhatCouldChange(t *testing.T) {
	for _, c := range []struct {
		items, rounds, polling, between string
		differs                         bool
	}{
		{"1aA", "1a", "", "", false},
		{"1aA", "failed", "", "", false},
		{"1aA 1bM", "1a", "b", "", true},
		{"1aW", "down", "a", "a", true},
		{"xaR xbR", "xa", "a", "", true},
		{"eaR", "ea", "a", "", true},
	} {
		var tracker Tracker
		items := play(&tracker, itemsOf(c.items), c.rounds)
		suspects := func(polling bool) string {
			return strings.Join(slices.Sorted(maps.Keys(tracker.Suspects(items, polling))), " ")
		}
		if suspects(true) != c.polling || suspects(false) != c.between || tracker.Differs() != c.differs {
			t.Errorf("%+v: got %q, %q, %v", c, suspects(true), suspects(false), tracker.Differs())
		}
	}
}

func TestTrackerReportsLastingEntriesThatItCannotRestore(t *testing.T) {
	for rounds, want := range map[string]int{"ga, ga down": 0, "ga, ga, ga down": 1, "ga, ga, ga down, ga": 0, "-, -, down": 0} {
		var tracker Tracker
		play(&tracker, itemsOf("gaR"), rounds)
		if got := tracker.Missing(); len(got) != want {
			t.Errorf("%s: missing %v", rounds, got)
		}
	}
}

package inventory

import (
	"testing"
	"time"

	"floe/routing/derive"
)

// Each row has the next state for a listing that is undecided, listed, unlisted and replaced. Within a group, the
// application was not probed, is up, and is down.
func TestRuleCoversEveryStateAndEvidence(t *testing.T) {
	const letters = "-AMWOR" // by derive.ItemState
	const recent, expired = 2, 1
	for _, c := range []struct {
		kind derive.ItemKind
		from Record
		want string
	}{
		{derive.RANItem, Record{}, "--- AAA --- --- "},
		{derive.RANItem, Record{derive.Active, 0}, "AAA AAA AAW --- "},
		{derive.SubscriptionItem, Record{derive.Merged, 0}, "MMM AAA MMW --- "},
		{derive.RANItem, Record{derive.Withheld, recent}, "WAW AAA WAW --- "},
		{derive.RANItem, Record{derive.Withheld, expired}, "WAW AAA WA- --- "},
		{derive.SubscriptionItem, Record{derive.Orphaned, 0}, "OOO OOO OOO --- "},
		{derive.SubscriptionItem, Record{derive.Orphaned, expired}, "OOO OOO --- --- "},
		{derive.RANItem, Record{derive.Removed, 0}, "RRR RRR --- --- "},
		{derive.XAppItem, Record{derive.Removed, 0}, "RRR RAR --- --- "},
	} {
		got := ""
		for l := range replaced + 1 {
			for reach := range Down + 1 {
				got += string(letters[next(c.kind, c.from, evidence{l, reach, time.Unix(0, 11), 10, time.Time{}}).State])
			}
			got += " "
		}
		if r := next(c.kind, c.from, evidence{listing: upheld}); r.State != derive.Active {
			t.Errorf("kind %d, from %v: %v after it was upheld", c.kind, c.from, r)
		}
		if got != c.want {
			t.Errorf("kind %d, from %v: %q, want %q", c.kind, c.from, got, c.want)
		}
	}
}

package access

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"

	"floe/topics"
)

func TestEveryVersionOfATableEqualsOneBuiltAtOnce(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	describe := func(t *Table) string {
		text := fmt.Sprint(t.Digest(), t.Grants())
		for i := range byte(8) {
			text += fmt.Sprint(t.For(Client{Addr: netip.AddrFrom4([4]byte{10, i, 0, 0})}))
		}
		return text
	}
	table, model, want := new(Table), map[string]Grant{}, map[*Table]*Table{}
	if table.Digest() != (topics.Digest{}) {
		t.Error("an empty table has a digest")
	}
	for step := range 300 {
		who := fmt.Sprintf([]string{"cert:c%d", "10.%d.0.0/16", "10.%d.0.0/24"}[random.IntN(3)], random.IntN(8))
		if before := table.Digest(); step%3 == 2 {
			table = table.Without(who)
			delete(model, who)
		} else {
			model[who] = Grant{Who: who, Publish: []string{fmt.Sprint(step)}}
			if table, _ = table.With(model[who]); table.Digest() == before {
				t.Fatalf("step %d: the digest has not changed", step)
			}
		}
		want[table], _ = NewTable(slices.Collect(maps.Values(model)))
	}
	for got, want := range want {
		if describe(got) != describe(want) {
			t.Fatalf("got %s\nwant %s", describe(got), describe(want))
		}
	}
}

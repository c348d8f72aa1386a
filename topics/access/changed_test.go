package access_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"floe/topics/access"
)

func TestChangedSinceListsTheDifferencesBetweenAnyTwoVersions(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	principals := []string{"10.0.0.0/8", "cert:a", "cert:b", "token:c"}
	versions := []*access.Table{nil, {}}
	for range 200 {
		table, who := versions[random.IntN(len(versions))], principals[random.IntN(len(principals))]
		var err error
		switch random.IntN(5) {
		case 0:
			table = table.Without(who)
		case 1:
			table, err = table.WithPolicy(access.Policy{Deny: random.IntN(2) == 0})
		case 2:
			table, err = access.NewTable(table.Grants())
		default:
			table, err = table.With(access.Grant{Who: who})
		}
		if err != nil {
			t.Fatal(err)
		}
		versions = append(versions, table)
	}
	for i, old := range versions {
		for j, next := range versions {
			want := slices.DeleteFunc(slices.Clone(principals), func(who string) bool { return old.Of(who) == next.Of(who) })
			if got := next.ChangedSince(old); !slices.Equal(got, want) {
				t.Fatalf("from version %d to %d: %v, want %v", i, j, got, want)
			}
		}
	}
}

func TestChangedSinceDoesNotListAllGrantsAfterOneChange(t *testing.T) {
	old, _ := access.NewTable([]access.Grant{{Who: "cert:a"}, {Who: "cert:b"}})
	added, _ := old.With(access.Grant{Who: "cert:c"})
	for _, next := range []*access.Table{added, old.Without("cert:a")} {
		if got := testing.AllocsPerRun(100, func() { next.ChangedSince(old) }); got > 1 {
			t.Errorf("%v allocations, want one for the result", got)
		}
	}
}

package topics

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// randomChange returns a change of a graph from crowded. It may be refused.
func randomChange(random *rand.Rand) func(*Graph) *Graph {
	kind, name, cost := random.IntN(10), fmt.Sprint(random.IntN(3*maxShortList)), random.Int32()
	from, to := "hub", name
	if random.IntN(2) == 0 {
		from, to = to, from
	}
	return func(g *Graph) *Graph {
		switch kind {
		case 0:
			g, _ = g.Destroy(name)
		case 1, 2, 3:
			g, _, _ = g.Create(name)
		case 4:
			g, _ = g.Unlink(from, g.identity(to))
		case 5, 6, 7:
			g, _, _ = g.Link(from, to, cost, true)
		case 8:
			g, _, _ = g.Subscribe(from, Subscription{Identity: Identity{Name: to}})
		case 9:
			g, _, _ = g.Unsubscribe(from, Identity{Name: to}, 0)
		}
		return g
	}
}

// contents reads a graph through all its trees.
func contents(g *Graph) (lines []string) {
	for t := range g.All() {
		lines = append(lines, fmt.Sprint(*t, g.FindLink("hub", g.Identity(t)), g.FindSubscription("hub", Identity{Name: t.Name})))
	}
	for t := range g.WithReceivers() {
		lines = append(lines, t.Name)
	}
	return append(lines, g.Digest().String())
}

func TestEditEqualsSingleChangesAndKeepsEarlierGraphs(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	single, edited := crowded(2*maxShortList), crowded(2*maxShortList)
	want := map[*Graph][]string{edited: contents(single)}
	for range 60 {
		edited = edited.Edit(func(draft *Graph) *Graph {
			for range random.IntN(40) {
				change := randomChange(random)
				draft, single = change(draft), change(single)
			}
			return draft
		})
		want[edited] = contents(single)
		randomChange(random)(edited)
	}
	for g, lines := range want {
		if got := contents(g); !slices.Equal(got, lines) {
			t.Fatalf("got %v\nwant %v", got, lines)
		}
		var all []Topic
		var links, subscriptions int
		for t := range g.All() {
			all, links, subscriptions = append(all, *t), links+len(t.Links), subscriptions+len(t.Subscriptions)
		}
		restored, _ := Restore("IceStorm", g.Serial(), all)
		for _, g := range []*Graph{g, restored} {
			if l, s := g.Totals(); l != links || s != subscriptions {
				t.Fatalf("totals %d and %d, want %d and %d", l, s, links, subscriptions)
			}
		}
	}
	if edited.Edit(func(draft *Graph) *Graph { return draft }) != edited {
		t.Error("an edit without changes returned another graph")
	}
}

func TestEditCopiesEachNodeOnce(t *testing.T) {
	g := crowded(500)
	destroy := func(g *Graph) *Graph {
		for i := range 500 {
			g, _ = g.Destroy(fmt.Sprint(i))
		}
		return g
	}
	single, edit := testing.AllocsPerRun(1, func() { destroy(g) }), testing.AllocsPerRun(1, func() { g.Edit(destroy) })
	if edit > single/2 {
		t.Errorf("%v allocations in an edit, and %v without", edit, single)
	}
}

func TestCompareNamesTheChangedTopics(t *testing.T) {
	random := rand.New(rand.NewPCG(5, 6))
	g := crowded(2 * maxShortList)
	for step := range 500 {
		old := g
		g = randomChange(random)(g)
		for _, pair := range [][2]*Graph{{g, old}, {old, g}, {g, New("")}, {New(""), g}} {
			named := map[ID]bool{}
			pair[0].Compare(pair[1], func(id ID) { named[id] = true })
			for id := range ID(g.Serial() + 1) {
				if pair[0].ByID(id) != pair[1].ByID(id) {
					if !named[id] {
						t.Fatalf("step %d: topic %d is missing", step, id)
					}
					delete(named, id)
				}
			}
			if len(named) > max(0, old.Len()-g.Len()) {
				t.Fatalf("step %d: unchanged topics %v", step, named)
			}
		}
	}
}

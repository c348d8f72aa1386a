package topics

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
)

func TestListMatchesASliceWhileItGrowsAndShrinks(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	versions, models := []list[Link]{{}}, [][]Link{nil}
	missingFrom := func(other, all []Link) []Link {
		return slices.DeleteFunc(slices.Clone(all), func(l Link) bool { return slices.Contains(other, l) })
	}
	for step := range 2000 {
		l, model := versions[step], slices.Clone(models[step])
		link := Link{To: ID(1 + random.IntN(3*maxShortList)), Cost: int32(step), Serial: uint64(step + 1)}
		if link.To%2 == 0 {
			link.To, link.Remote = 0, &Remote{Identity: Identity{fmt.Sprint(link.To / 8), fmt.Sprint(link.To % 8)}}
		}
		i, old := slices.IndexFunc(model, func(l Link) bool { return l.key() == link.key() }), l.find(link.key())
		switch shrinking := step/500%2 == 1; {
		case (old != nil) != (i >= 0), old != nil && *old != model[i]:
			t.Fatalf("step %d: found %v, want element %d", step, old, i)
		case old != nil && shrinking:
			l, model = replaceIn(l, nil, old, nil), slices.Delete(model, i, i+1)
		case old != nil:
			link.Serial = old.Serial
			l, model[i] = replaceIn(l, nil, old, &link), link
		case !shrinking:
			l, model = replaceIn(l, nil, nil, &link), append(model, link)
		}
		if l.long != nil && l.long.last.count > l.len() {
			t.Fatalf("step %d: the journal is longer than the list", step)
		}
		versions, models = append(versions, l), append(models, model)
		earlier := max(0, step-random.IntN(20))
		was, is := changedSince(l, versions[earlier])
		if !slices.Equal(missingFrom(is, was), missingFrom(model, models[earlier])) ||
			!slices.Equal(missingFrom(was, is), missingFrom(models[earlier], model)) {
			t.Fatalf("step %d: wrong difference from step %d", step, earlier)
		}
	}
	for i, l := range versions {
		if !slices.Equal(l.all(), models[i]) || l.len() != len(models[i]) {
			t.Fatalf("version %d has changed", i)
		}
	}
}

// crowded returns a graph whose topic "hub" has n links, n incoming links and n subscriptions.
func crowded(n int) *Graph {
	g, _, _ := New("IceStorm").Create("hub")
	for i := range n {
		name := fmt.Sprint(i)
		g, _, _ = g.Create(name)
		g, _, _ = g.Link("hub", name, 0, false)
		g, _, _ = g.Link(name, "hub", 0, false)
		g, _, _ = g.Subscribe("hub", Subscription{Identity: Identity{Name: name}})
	}
	return g
}

func TestChangingOneItemDoesNotCopyTheOthers(t *testing.T) {
	allocated := func(old *Graph) uint64 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		g, _, _ := old.Link("hub", "1", 5, true)
		g, _ = g.Destroy("2")
		g, _, _ = g.Unsubscribe("hub", Identity{Name: "3"}, 0)
		was, is := g.Difference(old, "hub")
		runtime.ReadMemStats(&after)
		got := []int{len(was.Links), len(is.Links), len(was.Subscriptions), len(is.Subscriptions)}
		if !slices.Equal(got, []int{2, 1, 1, 0}) {
			t.Errorf("the difference has %v links and subscriptions", got)
		}
		return after.TotalAlloc - before.TotalAlloc
	}
	if small, large := allocated(crowded(200)), allocated(crowded(2000)); large > 2*small {
		t.Errorf("allocated %d bytes, and %d in a graph ten times as large", small, large)
	}
}

// An external IceStorm with the default instance name has the same identities as this graph.
func TestReplacingALinkBetweenLocalAndRemoteKeepsTheGraphConsistent(t *testing.T) {
	for _, n := range []int{2, 2 * maxShortList} {
		g := crowded(n)
		check := func(when string, receiving int) {
			t.Helper()
			var all []Topic
			for topic := range g.All() {
				all = append(all, *topic)
			}
			again, err := Restore("IceStorm", g.Serial(), all)
			if err != nil || again.Digest() != g.Digest() {
				t.Fatalf("%s: restored with another digest: %v", when, err)
			}
			for _, topic := range all {
				if want := again.ByID(topic.ID).From; !slices.Equal(topic.From, want) {
					t.Errorf("%s: %s has the sources %v, want %v", when, topic.Name, topic.From, want)
				}
			}
			for _, g := range []*Graph{g, again} {
				if got := len(slices.Collect(g.WithReceivers())); got != receiving {
					t.Errorf("%s: %d topics have receivers, want %d", when, got, receiving)
				}
			}
		}
		g, _, _ = g.LinkRemote("hub", Remote{Identity: g.identity("1")}, 0, true)
		g, _, _ = g.LinkRemote("0", Remote{Identity: g.identity("hub")}, 0, true)
		check("remote", 2)
		g, _, _ = g.Link("hub", "1", 0, true)
		g, _, _ = g.Link("0", "hub", 0, true)
		check("local", 1)
		g, _ = g.Destroy("hub")
		check("destroyed", 0)
	}
}

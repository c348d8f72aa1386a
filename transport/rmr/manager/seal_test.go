package manager

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/routing"
	"floe/scripts/floetest/memnet"
	"floe/scripts/rmrapp"
)

// tablesHeld returns what the library holds after each of the messages.
func tablesHeld(t *testing.T, texts [][]byte) (all []string) {
	t.Helper()
	var r routing.Reader
	for _, text := range texts {
		if _, err := r.Push(string(text)); err != nil {
			t.Fatalf("%v in %q", err, texts)
		}
		held := fmt.Sprint(r.MEIDs())
		for _, e := range r.Routes() {
			held += fmt.Sprint(e.Key, e.Groups)
		}
		all = append(all, held)
	}
	return all
}

func TestNoInterleavingOfSealedTablesInstallsAMix(t *testing.T) {
	g := newFakeCluster(t, 2)
	load := func(routes, owner string) *snapshot {
		g.load(t, append(routesTo(routes, 2), "mme_ar|"+owner+":1|m1", "mme_ar|"+owner+":2|m2")...)
		return newSnapshot(nil, g.View(), "n1")
	}
	base, moved, changed, newest := load("a:1", "a"), load("a:1", "b"), load("b:1", "b"), load("c:1", "c")
	sent := func(node string, from, to *snapshot) [][]byte {
		h := sessionIn(t, stateStale)
		h.node, h.in.view, h.cache, h.progress.base, h.conn.drain.done = node, g.View(), newContentCache(node, 38), from, true
		h.conn.needsTrailer = true
		h.send(&h.in, h.content(&h.in, to))
		return h.actions[len(h.actions)-1].(writeTable).texts
	}
	whole := func(s *snapshot) [][]byte { return newContentCache("n1", 0).table(s, audience{}, nil).texts }
	next := sent("n2", nil, newest)
	for _, c := range []struct{ from, to *snapshot }{{nil, changed}, {base, changed}, {base, moved}} {
		late, complete := sent("n1", c.from, c.to), tablesHeld(t, slices.Concat(whole(base), whole(c.to), whole(newest)))
		if got := slices.Compact(tablesHeld(t, slices.Concat(whole(base), late, next))); !slices.Equal(got, complete) {
			t.Fatalf("in order: %q, want %q", got, complete)
		}
		interleave(append(whole(base), late[0]), late[1:], next, func(texts [][]byte) {
			for _, held := range tablesHeld(t, texts) {
				if !slices.Contains(complete, held) {
					t.Fatalf("the app holds %s in %q", held, texts)
				}
			}
		})
	}
}

func TestSealedMessagesFitTheChunkSize(t *testing.T) {
	g, h := newFakeNode(t), sessionIn(t, stateStale)
	g.load(t, routesTo("a:1", 100)...)
	for chunk := 300; chunk < 600; chunk++ {
		for _, text := range h.seal(&h.in, newContentCache("n1", chunk).table(newSnapshot(nil, g.View(), "n1"), audience{}, nil)) {
			if len(text) > chunk {
				t.Fatalf("%d bytes, at most %d", len(text), chunk)
			}
		}
	}
}

func TestSealMarksDifferBetweenVotersAndHomes(t *testing.T) {
	v := &fsm.View{Servers: []fsm.Server{{ID: "a", Voter: true}, {ID: "home"}, {ID: "z", Voter: true}}}
	if got := []int{sealMark(v, "home"), sealMark(v, "a"), sealMark(v, "z")}; !slices.Equal(got, []int{0, 1, 2}) {
		t.Errorf("marks %v", got)
	}
}

func TestEveryLibraryAcknowledgesSplitTablesAlsoAfterARestart(t *testing.T) {
	for _, old := range []bool{false, true} {
		memnet.Run(t, fmt.Sprint("old library: ", old), func(t *testing.T) {
			g, a := newFakeNode(t), start(t, "", likeTheLibrary, func(c *rmrapp.Config) { c.NoDeltaAck = old })
			g.must(t, fsm.ChangeListeners{Add: []string{a.ControlAddress()}})
			m := serve(t, g, func(c *Config) { c.Chunk, c.DeltaTimeout = 1024, 0 })
			for i := range 8 {
				to, owner := fmt.Sprint("a:", 1+i/2), fmt.Sprint(strings.Repeat("o", 40), ":", 1+i)
				lines := routesTo(to, 100)
				for n := range 30 {
					lines = append(lines, fmt.Sprintf("mme_ar|h%d%s|m%[1]d", n, owner))
				}
				if i == 6 {
					if err := a.Restart(); err != nil {
						t.Fatal(err)
					}
				}
				g.load(t, lines...)
				time.Sleep(3 * time.Second)
				if s := m.AllApps(t.Context())[0]; s.State != "current" || routeOf(a, 1099) != to || a.MEIDs()["m9"] != "h9"+owner {
					t.Errorf("load %d: %+v, route to %s, owner %s", i, s, routeOf(a, 1099), a.MEIDs()["m9"])
				}
			}
			noFaults(t, a)
		})
	}
}

package apply

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"floe/fsm"
	"floe/routing"
)

// drawLoad returns a few blocks with up to size records each, many of which name the same key or MEID.
func drawLoad(random *rand.Rand, size int) (load fsm.ChangeRoutes) {
	app := func() string { return fmt.Sprintf("app%d:4560", random.IntN(3)) }
	for range 1 + random.IntN(4) {
		block := fsm.RouteBlock{Kind: []routing.Kind{routing.FullTable, routing.TableDelta, routing.MapUpdate}[random.IntN(3)]}
		for range random.IntN(size) {
			r := fsm.RouteRecord{Verb: routing.Route, MType: 1000 + random.Int32N(int32(size)/2), SubID: random.Int32N(2) - 1}
			for range random.IntN(4) - 1 {
				r.Senders = append(r.Senders, app())
			}
			meids := []string{fmt.Sprint("gnb", random.IntN(size)), fmt.Sprint("gnb", random.IntN(2*size))}
			switch kind := random.IntN(5); {
			case block.Kind == routing.MapUpdate && kind == 0:
				r = fsm.RouteRecord{Verb: routing.Release, MEIDs: meids}
			case block.Kind == routing.MapUpdate:
				r = fsm.RouteRecord{Verb: routing.Assign, Owner: app(), MEIDs: meids}
			case kind == 0:
				r.Verb = routing.Unroute
			case kind == 1:
				r.ByMEID = true
			default:
				r.Groups = [][]string{{app()}}
			}
			block.Records = append(block.Records, r)
		}
		load.Blocks = append(load.Blocks, block)
	}
	return load
}

// The shortcut for loads must also offer exactly the file that a simulation would, and only if that would.
func TestDrawnLoadAndItsUndoFileGiveTheOldDigest(t *testing.T) {
	simulate := func(v *fsm.View, op fsm.Op) Simulation {
		s, err := Simulate(v, []fsm.Op{op})
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	empty, _, err := fsm.New(fsm.Config{}).View().Simulate(fsm.Init{ClusterID: "c", Instance: "IceStorm", Version: fsm.ProgramVersion})
	if err != nil {
		t.Fatal(err)
	}
	files := 0
	for seed := range uint64(312) {
		random, size := rand.New(rand.NewPCG(seed, 0)), 10
		if seed >= 300 {
			size = 8000 // around the largest change that the history holds
		}
		before := simulate(empty, drawLoad(random, size)).after
		load := drawLoad(random, size)
		s := simulate(before, load)

		inverse, err := before.InverseLoad(load)
		if err != nil {
			t.Fatal(err)
		}
		got, want := OfferUndo(before, load, "ask", nil), s.OfferUndo("ask", nil)
		if !reflect.DeepEqual(got, want) || inverse.Cut == s.revertible {
			t.Fatalf("seed %d: the offers differ: %v, %v", seed, got, want)
		}
		if offer, ok := errors.AsType[*UndoNeeded](got); ok {
			file, err := parseUndo(string(offer.File))
			if err != nil {
				t.Fatal(err)
			}
			inverse.Blocks = file.routes
			files++
			load.If = fsm.AtVersion(before.Routes.Version + 1)
			if err := OfferUndo(before, load, "ask", nil); err != nil {
				t.Errorf("seed %d: a load that will be refused: %v", seed, err)
			}
		}
		undone := simulate(s.after, fsm.ChangeRoutes{Blocks: inverse.Blocks}).after
		if undone.Routes.Loaded.Digest() != before.Routes.Loaded.Digest() {
			t.Fatalf("seed %d: the undo gives another digest", seed)
		}
	}
	if files < 3 {
		t.Errorf("only %d loads needed an undo file", files)
	}
}

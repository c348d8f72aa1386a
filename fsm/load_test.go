package fsm_test

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"floe/fsm"
	"floe/routing"
	"floe/routing/derive"
	"floe/scripts/floetest/needs"
)

// A staged load has the same result as a single ChangeRoutes, even if the RIC inventory changes or a snapshot is
// restored between its parts.
func TestStagedLoadMatchesSingleChange(t *testing.T) {
	needs.Time(t)
	rapid.Check(t, func(t *rapid.T) {
		inParts, single := appNode(), appNode()
		both := func(op fsm.Op) { inParts.op(op); single.op(op) }
		both(fsm.ChangeRoutes{Blocks: someBlocks(t)})
		for range rapid.IntRange(0, 3).Draw(t, "facts before") {
			both(anyFacts(t))
		}
		var all []fsm.RouteBlock
		parts := rapid.IntRange(1, 5).Draw(t, "parts")
		hint := rapid.SampledFrom([]int{0, 3, 100_000}).Draw(t, "hint")
		for i := range parts {
			part := someBlocks(t)
			all = append(all, part...)
			stage := fsm.StageRoutes{Load: 1, Part: i, Blocks: part}
			if i == 0 {
				stage.MEIDs = hint
			}
			inParts.op(stage)
			single.op(fsm.Barrier{}) // keep the indexes of the two nodes equal
			for range rapid.IntRange(0, 2).Draw(t, "facts between") {
				both(anyFacts(t))
			}
			if rapid.IntRange(0, 4).Draw(t, "restore") == 0 {
				inParts = restored(t, snapshotOf(t, inParts.State))
			}
		}
		before := inParts.View().Digest()
		got, want := inParts.op(fsm.CommitRoutes{Load: 1, Parts: parts}), single.op(fsm.ChangeRoutes{Blocks: all})
		if got.Version != want.Version || !sameRoutes(inParts, single) {
			t.Fatalf("in parts: %v\n%s\nsingle change: %v\n%s", got.Err(), inParts.text(), want.Err(), single.text())
		}
		if want.Err() != nil && (got.Err() == nil || inParts.View().Digest() != before) {
			t.Fatalf("single change was refused (%v), staged load returned %v", want.Err(), got.Err())
		}
		both(anyFacts(t)) // the union must also be correct after later changes
		if !sameRoutes(inParts, single) {
			t.Fatalf("after more facts, in parts:\n%s\nsingle change:\n%s", inParts.text(), single.text())
		}
	})
}

// sameRoutes reports whether two nodes have the same effective and loaded routes.
func sameRoutes(a, b *node) bool {
	x, y := a.View().Routes, b.View().Routes
	return a.text() == b.text() && x.State().Digest() == y.State().Digest() && x.Loaded.Digest() == y.Loaded.Digest()
}

// Readers see the old routes until the load is committed, and a View from before the load never changes.
func TestReadersNeverSeePartialLoad(t *testing.T) {
	n := appNode()
	n.op(facts(derive.Change{Kind: derive.PutE2T, E2T: "e:1", RANs: []string{"gnb_001_001_00000007"}}))
	n.op(fsm.ChangeRoutes{Blocks: blocks(twoRoutes)})
	kept, before := n.View(), n.text()
	parts := fsm.RouteParts(trimmedBlocks(manyRoutes(9000, 25_000)))
	over, mixed := make(chan struct{}), make(chan string, 1)
	reading := make(chan struct{})
	go func() {
		defer close(mixed)
		close(reading)
		for {
			s := n.View().Routes.State()
			if routes, meids := s.Table.Len(), s.MEIDs.Len(); !(routes == 2 && meids == 3) && !(routes == 9000 && meids == 25_002) {
				mixed <- fmt.Sprintf("%d routes and %d MEIDs", routes, meids)
				return
			}
			if o, _ := s.MEIDs.Owner("gnb_001_001_00000007"); o != "e:1" {
				mixed <- "the derived owner is " + o
				return
			}
			select {
			case <-over:
				return
			default:
			}
		}
	}()
	<-reading
	n.stage(1, parts)
	r := n.op(fsm.CommitRoutes{Load: 1, Parts: len(parts)})
	close(over)
	if seen, bad := <-mixed; bad || r.Err() != nil {
		t.Errorf("a reader saw %s; %v", seen, r.Err())
	}
	if got := string(kept.Routes.State().AppendText(nil)); got != before {
		t.Errorf("a View from before the load has changed to\n%s", got)
	}
}

// An invalid part is detected in the background, so it is the later parts and the commit that are refused.
func TestInvalidPartFailsRestOfLoad(t *testing.T) {
	n := nodeAt(3)
	good := []fsm.RouteBlock{{Kind: routing.MapUpdate, Records: []fsm.RouteRecord{{Verb: routing.Assign, Owner: "e1:1", MEIDs: []string{"g1"}}}}}
	bad := []fsm.RouteBlock{{Kind: routing.TableDelta, Records: []fsm.RouteRecord{{Verb: 9}}}}
	n.stage(1, [][]fsm.RouteBlock{good, bad})
	n = restored(t, snapshotOf(t, n.State))
	if r, err := n.View().Try(fsm.StageRoutes{Load: 1, Part: 2, Blocks: good}); err != nil || r.Err() != nil {
		t.Errorf("Try = %v, %v, want no error because it must not wait for earlier parts", r.Err(), err)
	}
	for _, op := range []fsm.Op{fsm.StageRoutes{Load: 1, Part: 2, Blocks: good}, fsm.CommitRoutes{Load: 1, Parts: 2}} {
		if r := n.op(op); !errors.Is(r.Err(), fsm.ErrRoutes) {
			t.Errorf("%T: %v", op, r.Err())
		}
	}
}

func TestLoadKeepsTombstonesAndDerivedRoutesDespiteDryRuns(t *testing.T) {
	for position := range 3 { // of the change to the inventory
		n := nodeAt(fsm.Version5)
		n.mustAll(t, meidChange("mme_ar|e:1|deleted back"), meidChange("mme_del|back"))
		var result fsm.Result
		for i, op := range []fsm.Op{
			fsm.StageRoutes{Blocks: meidChange("mme_ar|e:1|back brief").Blocks, MEIDs: 4},
			fsm.StageRoutes{Part: 1, Blocks: meidChange("mme_del|deleted brief").Blocks},
			fsm.CommitRoutes{Parts: 2},
		} {
			if i == position {
				added := n.mustAll(t, facts(derive.Change{Kind: derive.PutE2T, E2T: "d:1", RANs: []string{"derived"}}))
				wantEqual(t, "derived changes", added.Count, n.View().Routes.State().Table.Len()+1)
			}
			wantRefusal(t, "dry run", refusal(*n.View(), op), nil)
			if i < 2 {
				wantRefusal(t, "dry run", refusal(*n.View(), fsm.StageRoutes{Part: i, Blocks: meidChange("mme_ar|e:1|tried").Blocks}), nil)
			}
			result = n.mustAll(t, op)
		}
		routes := n.View().Routes
		wantEqual(t, "changes", result.Count, 4)
		wantEqual(t, "MEIDs", maps.Collect(routes.State().MEIDs.All()), map[string]string{"back": "e:1", "derived": "d:1"})
		wantEqual(t, "tombstones", maps.Collect(routes.Gone.All()), map[string]uint64{"deleted": n.index})
	}
}

func TestRoutePartsAreFullAndKeepEveryRecord(t *testing.T) {
	route := func(size int) fsm.RouteRecord {
		return fsm.RouteRecord{Groups: [][]string{{strings.Repeat("x", size-31)}}}
	}
	meids := func(n int) fsm.RouteRecord { return fsm.RouteRecord{MEIDs: make([]string, n)} }
	const table, delta, update, half = routing.FullTable, routing.TableDelta, routing.MapUpdate, 48 << 10
	type part struct {
		kind           routing.Kind
		records, meids int
	}
	for name, test := range map[string]struct {
		records fsm.RouteRecords
		want    []part
	}{
		"full parts":       {fsm.RouteRecords{route(half), route(half), route(half), route(half + 1)}, []part{{table, 2, 0}, {delta, 1, 0}, {delta, 1, 0}}},
		"oversized record": {fsm.RouteRecords{route(3 * half), meids(1000)}, []part{{update, 1, 0}, {update, 1, 1000}}},
		"long lists":       {fsm.RouteRecords{meids(2000), meids(1001)}, []part{{update, 4, 3001}}},
	} {
		var got []part
		for _, p := range fsm.RouteParts([]fsm.RouteBlock{{Kind: test.want[0].kind, Records: test.records}}) {
			got = append(got, part{p[0].Kind, len(p[0].Records), fsm.MEIDsNamed(p)})
		}
		wantEqual(t, name, got, test.want)
	}
}

func TestLoadContinuesAfterADryRunOfItsCommit(t *testing.T) {
	n := nodeAt(fsm.Version5)
	n.mustAll(t, fsm.StageRoutes{Blocks: meidChange("mme_ar|e:1|g1").Blocks})
	tried, err := n.View().Try(fsm.CommitRoutes{Parts: 1})
	wantRefusal(t, "dry run", err, nil)
	wantEqual(t, "result of the dry run", tried, fsm.Result{})
	done := n.mustAll(t, fsm.StageRoutes{Part: 1, Blocks: meidChange("mme_ar|e:1|g2").Blocks}, fsm.CommitRoutes{Parts: 2})
	wantEqual(t, "MEIDs", done.MEIDs, 2)
}

package fsm_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"floe/fsm"
	"floe/topics"
	"floe/topics/access"
)

func sliceOf(namesAndTexts ...string) (op fsm.SetSlice) {
	for i := 0; i < len(namesAndTexts); i += 2 {
		op.Files = append(op.Files, fsm.SliceFile{Name: namesAndTexts[i], Text: namesAndTexts[i+1]})
	}
	return op
}

func TestSliceGetsANewRecordOnlyIfItDiffers(t *testing.T) {
	n := nodeAt(fsm.Version12)
	wantEqual(t, "a first load", n.op(sliceOf("B.ice", "b", "A.ice", "a")).Count, 1)
	loaded, changes := n.View().Slice, n.View().History.Len()

	wantEqual(t, "the same in another order", n.op(sliceOf("A.ice", "a", "B.ice", "b")).Count, 0)
	if n.View().Slice != loaded || n.View().History.Len() != changes {
		t.Error("the same definitions have replaced the record, or are in the history")
	}
	wantEqual(t, "a removal", n.op(fsm.DropSlice{}).Count, 1)
	wantEqual(t, "a second removal", n.op(fsm.DropSlice{}).Count, 0)
	if n.View().Slice != nil || n.View().History.Len() != changes+1 {
		t.Errorf("after the removal: %v, and %d changes", n.View().Slice, n.View().History.Len())
	}
}

func TestSliceBeyondALimitOrWithABadNameIsRefused(t *testing.T) {
	numbered := func(n int) (op fsm.SetSlice) {
		for i := range n {
			op.Files = append(op.Files, fsm.SliceFile{Name: fmt.Sprint(i, ".ice")})
		}
		return op
	}
	sized := func(n int) fsm.SetSlice {
		op := sliceOf("A.ice", strings.Repeat(" ", n-len("A.iceI")))
		op.Interfaces = []string{"I"}
		return op
	}
	choosing := func(choices ...string) fsm.SetSlice {
		return fsm.SetSlice{Files: numbered(1).Files, Interfaces: choices}
	}
	named := func(n int) fsm.SetSlice { return sliceOf(strings.Repeat("a", n-4)+".ice", "") }

	for _, op := range []fsm.SetSlice{numbered(fsm.MaxSliceFiles), sized(fsm.MaxSliceBytes), named(255),
		choosing(make([]string, fsm.MaxSliceInterfaces)...), sliceOf("a b/é.ICE", "", "a.b/c.ice", "")} {
		if err := nodeAt(fsm.Version12).op(op).Err(); err != nil {
			t.Error(err)
		}
	}

	refused := []fsm.SetSlice{{}, {Files: []fsm.SliceFile{{Name: "A.ice", Included: true}}},
		numbered(fsm.MaxSliceFiles + 1), sized(fsm.MaxSliceBytes + len("A.iceI") + 1), named(256),
		choosing(strings.Repeat("a", fsm.MaxSliceBytes)), choosing(make([]string, fsm.MaxSliceInterfaces+1)...),
		choosing("a\nb"), sliceOf("A.ice", "\xe9"), sliceOf("AZ.ice", "", "az.ice", "")}
	for _, name := range []string{"", "/a.ice", "../a.ice", "a//b.ice", ".a.ice", "a.txt", "a.ice/b.ice", `a\b.ice`, `a".ice`, "a\n.ice", "\xe9.ice"} {
		refused = append(refused, sliceOf(name, ""))
	}
	for i, op := range refused {
		if err := nodeAt(fsm.Version12).op(op).Err(); !errors.Is(err, fsm.ErrSlice) {
			t.Errorf("case %d: %v", i, err)
		}
	}
}

func TestSliceTextsHaveTheWholeLimitFromVersion13(t *testing.T) {
	full := sliceOf("A.ice", strings.Repeat(" ", fsm.MaxSliceBytes))
	full.Interfaces = []string{"I"}

	if err := nodeAt(fsm.Version12).op(full).Err(); !errors.Is(err, fsm.ErrVersion) {
		t.Errorf("at version 12: got %v, want %v", err, fsm.ErrVersion)
	}

	n := nodeAt(fsm.Version13)
	n.must(t, full)
	wantEqual(t, "size after a restart", restored(t, snapshotOf(t, n.State)).View().Slice.Size(), fsm.MaxSliceBytes)
}

func TestRevertAndInverseBringBackAnyEarlierSlice(t *testing.T) {
	anySlice := rapid.Custom(func(t *rapid.T) fsm.Op {
		op := fsm.SetSlice{Interfaces: rapid.SliceOfN(rapid.SampledFrom([]string{"I", "a=J"}), 0, 2).Draw(t, "choices")}
		for i, name := range rapid.SliceOfNDistinct(rapid.SampledFrom([]string{"A.ice", "B.ice", "C.ice"}), 0, 3, rapid.ID).Draw(t, "names") {
			text := rapid.SampledFrom([]string{"x", "y"}).Draw(t, "text")
			op.Files = append(op.Files, fsm.SliceFile{Name: name, Text: text, Included: i > 0 && rapid.Bool().Draw(t, "included")})
		}
		if len(op.Files) == 0 {
			return fsm.DropSlice{}
		}
		return op
	})
	rapid.Check(t, func(t *rapid.T) {
		n := nodeAt(fsm.Version12)
		views := []*fsm.View{n.View()}
		for _, op := range rapid.SliceOfN(anySlice, 1, 6).Draw(t, "ops") {
			before := n.View()
			n.op(op)
			undone, _, err := n.View().Simulate(fsm.Batch{Ops: before.Inverse(fsm.Batch{Ops: []fsm.Op{op}}, n.View())})
			if err != nil || !undone.Slice.Equal(before.Slice) {
				t.Fatalf("the inverse of %v: %v", op, err)
			}
			views = append(views, n.View())
		}

		want := rapid.SampledFrom(views).Draw(t, "target")
		n = restored(t, snapshotOf(t, n.State))
		n.revert(t, want.Index)
		if diff := cmp.Diff(want.Slice, n.View().Slice); diff != "" || want.Digest() != n.View().Digest() {
			t.Fatalf("after the revert (-want +got):\n%s", diff)
		}
	})
}

func TestHistoryKeepsOnlyTheEarlierTextOfChangedSliceFiles(t *testing.T) {
	n := nodeAt(fsm.Version12)
	large := strings.Repeat("x", 900<<10)
	start := n.View().Index
	for i := range 50 {
		n.mustAll(t, sliceOf("Large.ice", large, "Small.ice", fmt.Sprint(i)))
	}
	if size := len(snapshotOf(t, n.State)); size > len(large)+20<<10 {
		t.Errorf("the snapshot has %d bytes", size)
	}
	if _, err := n.View().RevertTo(start); err != nil {
		t.Error(err)
	}

	n.mustAll(t, fsm.SetGrant{Grant: access.Grant{Who: "cert:a", Manage: []string{">"}}}, fsm.DropSlice{})
	want := &fsm.SliceChange{Removed: []fsm.SliceFile{{Name: "Large.ice"}, {Name: "Small.ice"}}}
	if diff := cmp.Diff(want, n.last().Slice); diff != "" || !n.last().Cut {
		t.Errorf("a change beyond the limit (-want +got):\n%.500s", diff)
	}
	if _, err := n.View().RevertTo(start); !errors.Is(err, fsm.ErrNoRevert) {
		t.Errorf("a revert past it: %v", err)
	}
	if visible := n.View().VisibleChange(n.View().Grants.Of("cert:a"), n.last()); visible != nil {
		t.Errorf("a grant sees %+v", visible)
	}
}

func TestHistoryOmitsSliceChoicesThatDoNotFit(t *testing.T) {
	n := nodeAt(fsm.Version12)
	op := sliceOf("A.ice", "")
	op.Interfaces = []string{strings.Repeat("I", 600<<10)}
	n.mustAll(t, op)
	if c := n.last(); !c.Cut || len(c.Slice.Interfaces) > 0 {
		t.Errorf("cut: %t, with %d choices", c.Cut, len(c.Slice.Interfaces))
	}
}

func TestHistoryEvictsLoadsOfSliceByTheirSize(t *testing.T) {
	n := nodeAt(fsm.Version12)
	for i := range 40 {
		n.mustAll(t, sliceOf("A.ice", fmt.Sprint(i, strings.Repeat("x", 500<<10))))
	}
	if size := len(snapshotOf(t, n.State)); size > 9<<20 {
		t.Errorf("the snapshot has %d bytes", size)
	}
}

func TestDigesterFollowsTheSlice(t *testing.T) {
	n, digester := nodeAt(fsm.Version12), new(fsm.Digester)
	for _, op := range []fsm.Op{sliceOf("A.ice", "a"), sliceOf("A.ice", "b"), fsm.DropSlice{}} {
		before := digester.Digest(n.View())
		n.mustAll(t, op)
		if got := digester.Digest(n.View()); got == before || got != n.View().Digest() {
			t.Errorf("after %v: %v", op, got)
		}
	}
}

const reservedName = "$FLOE.JSON.weather"

func TestTopicWhoseSubjectHasThePrefixOfJSONIsRefusedFromVersion12(t *testing.T) {
	for name, reserved := range map[string]bool{
		reservedName: true, "$FLOE.JSON..": true, "$FLOE.JSON.>": true,
		"$FLOE.JSON.": false, "$FLOE.JSON": false, "$floe.json.a": false, "%24FLOE.JSON.a": false, "a.$FLOE.JSON.a": false, "z": false,
	} {
		create := fsm.CreateTopic{Name: name}
		wantEqual(t, "refusal of "+name, errors.Is(nodeAt(fsm.Version12).op(create).Err(), fsm.ErrReserved), reserved)

		older := nodeAt(fsm.Version11)
		older.mustAll(t, fsm.CreateTopic{Name: "$"}, create, fsm.RaiseVersion{Version: fsm.Version12})
		older = restored(t, snapshotOf(t, older.State))
		wantEqual(t, "a second create of "+name, errors.Is(older.op(create).Err(), topics.ErrExists), true)
		wantEqual(t, "refusal of a load beside "+name, errors.Is(older.op(sliceOf("A.ice", "")).Err(), fsm.ErrReserved), reserved)
	}
}

func TestReservedTopicReturnsOnlyWithoutSlice(t *testing.T) {
	n := nodeAt(fsm.Version11)
	n.mustAll(t, fsm.CreateTopic{Name: reservedName}, fsm.RaiseVersion{Version: fsm.Version12})
	earlier := n.View()
	n.mustAll(t, fsm.DestroyTopic{Name: reservedName}, sliceOf("A.ice", ""))
	loaded := n.View()
	wantEarlier := func(what string, v *fsm.View) {
		t.Helper()
		if v.Slice != nil || v.Graph.Topic(reservedName) == nil {
			t.Errorf("%s has the definitions %v, and the topic %v", what, v.Slice, v.Graph.Topic(reservedName))
		}
	}

	restoredView, err := fsm.CommitRestore{Replace: true}.Preview(loaded, earlier)
	if err != nil {
		t.Fatal(err)
	}
	wantEarlier("a restore", restoredView)

	// A caller with a grant reverts only topics.
	partial := fsm.Batch{Ops: []fsm.Op{fsm.Revert{Seen: loaded.History.Last()}, fsm.CreateTopic{Name: reservedName}}}
	if err := n.op(partial).Err(); !errors.Is(err, fsm.ErrReserved) {
		t.Errorf("a revert that keeps the definitions: %v", err)
	}

	n.revert(t, earlier.Index)
	wantEarlier("a revert", n.View())
	n.revert(t, loaded.Index)
	if n.View().Slice == nil || n.View().Graph.Len() != 0 {
		t.Error("the revert of the revert differs")
	}
}

func TestEachPartOfTheSliceCountsForTheDigestAndSurvivesTheRevertOfAnother(t *testing.T) {
	base := func() fsm.SetSlice {
		op := sliceOf("A.ice", "a", "B.ice", "b", "C.ice", "c", "D.ice", "d")
		op.Interfaces = []string{"I"}
		return op
	}
	for name, change := range map[string]func(*fsm.SetSlice){
		"name":     func(op *fsm.SetSlice) { op.Files[3].Name = "E.ice" },
		"text":     func(op *fsm.SetSlice) { op.Files[1].Text = "x" },
		"included": func(op *fsm.SetSlice) { op.Files[1].Included = true },
		"choice":   func(op *fsm.SetSlice) { op.Interfaces[0] = "J" },
	} {
		n, changed := nodeAt(fsm.Version12), base()
		change(&changed)
		n.mustAll(t, base())
		before := n.View()
		n.mustAll(t, changed)
		if n.View().Digest() == before.Digest() {
			t.Errorf("%s: the digest is unchanged", name)
		}

		n.revert(t, before.Index)
		if diff := cmp.Diff(before.Slice, n.View().Slice); diff != "" {
			t.Errorf("%s: after the revert (-want +got):\n%s", name, diff)
		}
	}
}

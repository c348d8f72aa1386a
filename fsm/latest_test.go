package fsm_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"floe/fsm"
)

func setLatest(pattern string) fsm.Op {
	return fsm.SetPolicy{Policy: fsm.Policy{Pattern: pattern, Latest: true}}
}

func TestLatestNeedsVersion13(t *testing.T) {
	wantEqual(t, "first version", firstVersion(setLatest("a")), uint32(fsm.Version13))
}

func setKey(pattern, key string) fsm.Op {
	return fsm.SetPolicy{Policy: fsm.Policy{Pattern: pattern, Latest: true, Key: key}}
}

func TestKeyNeedsVersion14AndTheNameOfAParameter(t *testing.T) {
	wantEqual(t, "first version", firstVersion(setKey("a", "point.id")), uint32(fsm.Version14))
	for _, key := range []string{"1a", "a.", ".a", "a b", "a\n", "a..b", strings.Repeat("a", 201)} {
		wantEqual(t, "refusal of "+key, errors.Is(nodeAt(fsm.Version14).op(setKey("a", key)).Err(), fsm.ErrPolicy), true)
	}
	wantEqual(t, "refusal without --latest", errors.Is(fsm.Policy{Pattern: "a", MaxAge: 1e9, Key: "id"}.Check(), fsm.ErrPolicy), true)
}

func TestOverlappingPoliciesNeedTheSameKey(t *testing.T) {
	for _, row := range []struct {
		first, second fsm.Op
		refused       bool
	}{
		{setKey("a.>", "id"), setKey("*.b", "id"), false},
		{setKey("a.>", "id"), setKey("b.>", "name"), false},
		{setKey("a.>", "id"), fsm.SetPolicy{Policy: fsm.Policy{Pattern: ">", MaxAge: 1e9}}, false},
		{setKey("a.>", "id"), setKey("*.b", "name"), true},
		{setKey("a.>", "id"), setLatest("*.b"), true},
		{setLatest("*.b"), setKey("a.>", "id"), true},
	} {
		n := nodeAt(fsm.Version14)
		n.must(t, row.first)
		if err := n.op(row.second).Err(); errors.Is(err, fsm.ErrPolicy) != row.refused {
			t.Errorf("%v after %v: %v", row.second, row.first, err)
		}
	}
}

func TestOnlyAChangeOfTheKeyBeginsANewPeriod(t *testing.T) {
	n := nodeAt(fsm.Version14)
	n.must(t, setLatest("a.>"))
	for _, step := range []struct {
		ops    []fsm.Op
		key    string
		clears bool
	}{
		{[]fsm.Op{setKey("a.>", "id")}, "id", true},
		{[]fsm.Op{setKey("a.b", "id"), fsm.DropPolicy{Pattern: "a.>"}}, "id", false},
		{[]fsm.Op{setKey("*.b", "name"), fsm.DropPolicy{Pattern: "a.b"}}, "name", true},
		{[]fsm.Op{setLatest("*.b")}, "", true},
	} {
		before := n.View().LatestSince("a.b")
		n.must(t, fsm.Batch{Ops: step.ops})
		if v := restored(t, snapshotOf(t, n.State)).View(); (v.LatestSince("a.b") != before) != step.clears || v.PolicyOf("a.b").Key != step.key {
			t.Errorf("%v: the period began at %d, and now at %d with %v", step.ops, before, v.LatestSince("a.b"), v.PolicyOf("a.b"))
		}
	}
}

func TestLatestAndDurableMayNotOverlapInEitherOrder(t *testing.T) {
	durable := fsm.SetPolicy{Policy: fsm.Policy{Pattern: "*.log", Durable: true}}
	both := fsm.SetPolicy{Policy: fsm.Policy{Pattern: "x", Durable: true, Latest: true}}
	for name, ops := range map[string][]fsm.Op{
		"latest second":  {durable, setLatest("robot.>")},
		"durable second": {setLatest("robot.>"), durable},
		"in one batch":   {fsm.Batch{Ops: []fsm.Op{setLatest("robot.>"), durable}}},
		"in one policy":  {both},
	} {
		n := nodeAt(fsm.Version13)
		last := len(ops) - 1
		n.must(t, ops[:last]...)
		if err := n.op(ops[last]).Err(); !errors.Is(err, fsm.ErrPolicy) {
			t.Errorf("%s: got %v, want %v", name, err, fsm.ErrPolicy)
		}
	}

	n := nodeAt(fsm.Version13)
	n.must(t, durable, setLatest("robot.state"), fsm.Batch{Ops: []fsm.Op{setLatest("robot.>"), fsm.DropPolicy{Pattern: "*.log"}}})
}

func TestLatestSinceChangesOnlyIfATopicHasLackedThePolicy(t *testing.T) {
	patterns := []string{">", "a.>", "a.*", "*.b", "a.b", "a.c", "c.b", "*.*.d", "a"}
	names := []string{"a", "a.b", "a.c", "c.b", "a.b.d", "c.c.d", "c"}
	rapid.Check(t, func(rt *rapid.T) {
		n, want := nodeAt(fsm.Version13), map[string]uint64{}
		for range 30 {
			var batch fsm.Batch
			for _, pattern := range rapid.SliceOfNDistinct(rapid.SampledFrom(patterns), 1, 3, rapid.ID).Draw(rt, "patterns") {
				op := setLatest(pattern)
				if slices.ContainsFunc(n.View().Policies, func(p fsm.Policy) bool { return p.Pattern == pattern }) {
					op = fsm.DropPolicy{Pattern: pattern}
				}
				batch.Ops = append(batch.Ops, op)
			}
			n.must(t, batch)

			v := restored(t, snapshotOf(t, n.State)).View()
			for _, name := range names {
				if !v.PolicyOf(name).Latest {
					want[name] = 0
				} else if want[name] == 0 {
					want[name] = v.Index
				}
				if got := v.LatestSince(name); got != want[name] {
					rt.Fatalf("%s has been latest since %d, want %d; periods %v", name, got, want[name], v.LatestPeriods)
				}
			}
		}
	})
}

func TestRestoreContinuesOnlyThePeriodsOfTheRunningCluster(t *testing.T) {
	backup, n := nodeAt(fsm.Version13), nodeAt(fsm.Version13)
	backup.must(t, setLatest("a"), setLatest("b"))
	n.must(t, setLatest("c"), setLatest("b"))
	before := n.View()

	n.must(t, fsm.StageRestore{Data: snapshotOf(t, backup.State), Replace: true}, fsm.CommitRestore{Parts: 1, Replace: true})
	v := n.View()
	wantEqual(t, "a", v.LatestSince("a"), v.Index+v.Shift)
	wantEqual(t, "b", v.LatestSince("b"), before.LatestSince("b"))
	wantEqual(t, "c", v.LatestSince("c"), uint64(0))

	stopped, err := backup.View().Restored(nil, fsm.CommitRestore{})
	if err != nil || stopped.LatestSince("a") == 0 {
		t.Errorf("a restore into a directory gives no period: %v", err)
	}
}

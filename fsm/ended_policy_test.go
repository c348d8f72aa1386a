package fsm_test

import (
	"fmt"
	"testing"
	"time"

	"floe/fsm"
)

const hour = int64(time.Hour)

func TestSnapshotRemembersAnEndedPolicyForItsKeep(t *testing.T) {
	for name, end := range map[string]fsm.Op{
		"remove":  fsm.DropPolicy{Pattern: "a.>"},
		"set":     setPolicy("a.>", false, 0, time.Hour),
		"apply":   fsm.Batch{Ops: []fsm.Op{fsm.DropPolicy{Pattern: "a.>"}, fsm.DropPolicy{Pattern: "b"}}},
		"restore": fsm.CommitRestore{Parts: 1, Replace: true},
	} {
		n := nodeAt(fsm.Version7)
		n.must(t, fsm.StageRestore{Data: backupOf(t, n.View()), Replace: true})
		n.mustAll(t, setPolicy("a.>", true, 48*time.Hour, 0), setPolicy("b", false, 0, time.Hour))
		n.do(fsm.Command{Op: end, Time: 100 * hour})
		n.do(fsm.Command{Op: setPolicy("c", true, 0, 0), Time: 101 * hour})
		n.must(t, fsm.CreateTopic{Name: "later"})
		v := restored(t, snapshotOf(t, n.State)).View()
		for _, c := range []struct {
			topic string
			at    int64
			want  bool
		}{{"a.x", 147, true}, {"a.x", 148, false}, {"b", 99, false}, {"c", 200, true}} {
			if got := v.MayHaveDurableEvents(c.topic, c.at*hour); got != c.want {
				t.Errorf("%s: %s at hour %d = %v", name, c.topic, c.at, got)
			}
		}
	}
}

func TestPolicyThatEndsTwiceIsRememberedForTheLongerKeep(t *testing.T) {
	for _, keeps := range [][]time.Duration{{time.Hour, time.Second}, {time.Second, time.Hour}} {
		n := nodeAt(fsm.Version7)
		for _, keep := range keeps {
			n.mustAll(t, setPolicy("a", true, keep, 0), fsm.DropPolicy{Pattern: "a"})
		}
		if !n.View().MayHaveDurableEvents("a", hour-1) {
			t.Errorf("%v: forgotten within the hour", keeps)
		}
	}
}

func TestVersion6RecordsNoEndedPolicy(t *testing.T) {
	n := nodeAt(fsm.Version6)
	n.mustAll(t, setPolicy("a", true, 0, 0), fsm.DropPolicy{Pattern: "a"})
	if n.View().MayHaveDurableEvents("a", 0) {
		t.Error("the state has a record that older binaries lack")
	}
}

func TestOnlyTooManyRecentlyEndedPoliciesPutAllTopicsInDoubt(t *testing.T) {
	for _, c := range []struct {
		patterns, apart int64
		want            bool
	}{{1025, 1, true}, {1024, 1, false}, {1025, hour, false}} {
		n := nodeAt(fsm.Version7)
		for i := range int64(1025) {
			pattern := fmt.Sprint(i % c.patterns)
			n.mustAll(t, setPolicy(pattern, true, 0, 0))
			n.do(fsm.Command{Op: fsm.DropPolicy{Pattern: pattern}, Time: i * c.apart})
		}
		if got := n.View().MayHaveDurableEvents("other", 1024*c.apart+hour-1); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestEndedPolicyCoversLaterReceiversOnlyBelowVersion8(t *testing.T) {
	for _, version := range []uint32{fsm.Version7, fsm.Version8} {
		n := nodeAt(version)
		n.must(t, fsm.CreateTopic{Name: "a"})
		for _, name := range []string{"first", "second"} {
			n.must(t, fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Durable: true}}, subscribeAs(name, "a"), fsm.DropPolicy{Pattern: "a"})
			v := n.View()
			wantEqual(t, name, v.EndedPolicyProtects("a", v.Graph.Serial()), true)
			wantEqual(t, "the next", v.EndedPolicyProtects("a", v.Graph.Serial()+1), version == fsm.Version7)
		}
	}
}

func TestVersion12HasNoRecordOfEndedPolicies(t *testing.T) {
	n := nodeAt(fsm.Version11)
	n.mustAll(t, fsm.CreateTopic{Name: "a"}, subscribeAs("s", "a"), setPolicy("a", true, 0, 0), fsm.DropPolicy{Pattern: "a"})
	serial := n.View().Graph.Serial()
	wantEqual(t, "at version 11", restored(t, snapshotOf(t, n.State)).View().EndedPolicyProtects("a", serial), true)

	digest := n.View().Digest()
	n.must(t, fsm.RaiseVersion{Version: fsm.Version12})
	wantEqual(t, "after the upgrade", n.View().EndedPolicyProtects("a", serial), false)
	wantEqual(t, "the digest", n.View().Digest(), digest)

	n.mustAll(t, setPolicy("a", true, time.Hour, 0), fsm.DropPolicy{Pattern: "a"})
	wantEqual(t, "at version 12", n.View().EndedPolicyProtects("a", serial), false)
}

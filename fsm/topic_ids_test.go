package fsm_test

import (
	"crypto/rand"
	"testing"

	"floe/fsm"
	"floe/topics"
)

func applyWithRandomID(n *node, ops ...fsm.Op) fsm.Result {
	c := fsm.Command{Op: fsm.Batch{Ops: ops}}
	rand.Read(c.Request[:])
	return n.Apply(entry(n.View().Index+1, c)).(fsm.Result)
}

func TestCopiesOfAStateAssignDifferentTopicIDsFromVersion7(t *testing.T) {
	for version, want := range map[uint32]int{fsm.Version6: 2, fsm.Version7: 200} {
		image, ids := snapshotOf(t, nodeAt(version).State), map[topics.ID]bool{}
		for range 100 {
			r := applyWithRandomID(restored(t, image), fsm.CreateTopic{Name: "a"}, fsm.DestroyTopic{Name: "a"}, fsm.CreateTopic{Name: "a"})
			ids[r.Parts[0].Topic], ids[r.Parts[2].Topic] = true, true
			if id := r.Parts[2].Topic; id >= 1<<53 {
				t.Fatalf("JavaScript would round the id %d", id)
			}
		}
		if len(ids) != want {
			t.Errorf("version %d: %d different ids, want %d", version, len(ids), want)
		}
	}
}

func TestSnapshotRemembersTheLatestDestroyedTopics(t *testing.T) {
	var ops []fsm.Op
	for range 33_000 { // the history records no topic that one batch creates and destroys
		ops = append(ops, fsm.CreateTopic{Name: "a"}, fsm.DestroyTopic{Name: "a"})
	}
	n := nodeAt(fsm.Version7)
	applyWithRandomID(n, append(ops, fsm.CreateTopic{Name: "a"})...)
	v := restored(t, snapshotOf(t, n.State)).View()
	for age, want := range map[topics.ID]bool{0: false, 1: true, 32_768: true, 32_768 + 64: false, 33_000: false} {
		if got := v.Destroyed(v.Graph.ID("a") - age); got != want {
			t.Errorf("%d topics ago: destroyed = %t", age, got)
		}
	}
}

func TestDestroyedTopicsOutsideTheHistoryAreRecordedFromVersion7(t *testing.T) {
	for version, want := range map[uint32]bool{fsm.Version6: false, fsm.Version7: true} {
		n := nodeAt(version)
		r := applyWithRandomID(n, fsm.CreateTopic{Name: "a"}, fsm.DestroyTopic{Name: "a"})
		if got := n.View().Destroyed(r.Parts[0].Topic); got != want {
			t.Errorf("version %d: destroyed = %t", version, got)
		}
	}
}

func TestHistoryProvesWhichTopicWasDestroyedBeforeVersion7(t *testing.T) {
	n := nodeAt(fsm.Version6)
	r := applyWithRandomID(n, fsm.CreateTopic{Name: "a"}, fsm.CreateTopic{Name: "b"})
	applyWithRandomID(n, fsm.DestroyTopic{Name: "a"})
	for id, want := range map[topics.ID]bool{r.Parts[0].Topic: true, r.Parts[1].Topic: false, 99: false} {
		if got := n.View().Destroyed(id); got != want {
			t.Errorf("topic %d: destroyed = %t", id, got)
		}
	}
}

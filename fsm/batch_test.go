package fsm_test

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"floe/fsm"
	"floe/topics"
	"floe/topics/access"
)

func TestLargeBatchHasTheResultsOfItsOpsAlsoWhenRepeated(t *testing.T) {
	var ops []fsm.Op
	for i := range 200 {
		name := fmt.Sprint(i)
		ops = append(ops, fsm.CreateTopic{Name: name}, fsm.Link{From: "0", To: name},
			fsm.Subscribe{Topic: name, Subscription: topics.Subscription{Owner: "cert:c"}})
	}
	ops = append(ops, fsm.SetGrant{Grant: access.Grant{Who: "cert:c"}}, fsm.CreateTopic{Name: "last"})
	sizes := map[uint32]int{}
	for _, version := range []uint32{fsm.Version5, fsm.Version6} {
		n, single := nodeAt(version), nodeAt(version)
		c := fsm.Command{Request: fsm.RequestID{1}, Op: fsm.Batch{Ops: ops}}
		first := n.do(c)
		wantEqual(t, "parts as single ops", slices.EqualFunc(first.Parts, ops, func(part fsm.Result, op fsm.Op) bool {
			part.Index = single.index + 1
			return single.op(op).Equal(part)
		}), true)
		saved := snapshotOf(t, n.State)
		other := restored(t, saved)
		wantEqual(t, "same snapshot", bytes.Equal(snapshotOf(t, other.State), saved), true)
		wantEqual(t, "repeated", n.do(c).Equal(first), true)
		wantEqual(t, "repeated after a snapshot", other.do(c).Equal(first), true)
		sizes[version] = len(saved)
	}
	wantEqual(t, "packed only from version 6", sizes[fsm.Version6] < sizes[fsm.Version5]-2*len(ops), true)
}

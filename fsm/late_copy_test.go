package fsm_test

import (
	"errors"
	"fmt"
	"testing"

	"floe/fsm"
)

const rememberedRequests = 8192

func (n *node) applyOtherRequests(count int) {
	for range count {
		n.do(fsm.Command{Request: fsm.RequestID{1, byte(n.index), byte(n.index >> 8)}, Base: n.index, Op: fsm.Barrier{}})
	}
}

func TestFirstCopyThatArrivesLastIsAppliedOnlyBelowVersion6(t *testing.T) {
	for _, tt := range []struct {
		version uint32
		between int
		want    error
		kept    bool
	}{
		{fsm.Version6, rememberedRequests - 1, nil, true},
		{fsm.Version6, rememberedRequests, fsm.ErrForgotten, true},
		{fsm.Version5, rememberedRequests, nil, false}, // as v0.4.0 applies the same log
	} {
		n := nodeAt(tt.version)
		n.op(fsm.CreateTopic{Name: "x"})
		first := fsm.Command{Request: fsm.RequestID{0xff}, Base: n.index, Op: fsm.DestroyTopic{Name: "x"}}
		retry := first
		retry.Repeat = true
		n.do(retry)
		n.op(fsm.CreateTopic{Name: "x"})
		n.applyOtherRequests(tt.between)
		for _, replica := range []*node{restored(t, snapshotOf(t, n.State)), n} {
			err := replica.do(first).Err()
			if kept := replica.View().Graph.Topic("x") != nil; !errors.Is(err, tt.want) || kept != tt.kept {
				t.Errorf("%+v: error %v, topic kept: %t", tt, err, kept)
			}
		}
	}
}

func TestCommandWithOldBaseSucceedsWithIndexOfItsRefusal(t *testing.T) {
	n := nodeAt(fsm.Version6)
	c := fsm.Command{Request: fsm.RequestID{0xff}, Base: n.index, Op: fsm.CreateTopic{Name: "x"}}
	n.applyOtherRequests(rememberedRequests + 1)
	r := n.do(c)
	if !errors.Is(r.Err(), fsm.ErrForgotten) || r.Index != n.index {
		t.Fatalf("result = %+v, want ErrForgotten at %d", r, n.index)
	}
	c.Base = r.Index
	if err := n.do(c).Err(); err != nil {
		t.Error(err)
	}
}

func TestRememberedFileVersionsDependOnClusterVersion(t *testing.T) {
	for version, want := range map[uint32]int{fsm.Version5: 64, fsm.Version6: 4096} {
		n := nodeAt(version)
		for i := range want + 1 {
			n.op(fsm.NoteFile{Name: "f", Copy: fsm.FileCopy{Node: "n1", Sum: fmt.Sprint(i)}, Applied: true})
		}
		if got := n.View().File("f").Applied; len(got) != want || got[0] != "1" {
			t.Errorf("version %d: %d checksums from %s on, want %d from 1 on", version, len(got), got[0], want)
		}
	}
}

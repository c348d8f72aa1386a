package raftnet

import (
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

// Without the gate's response, Raft would restore the snapshot and roll the state back.
func TestSnapshotOfEntriesInTheLogIsAcknowledgedButNotInstalled(t *testing.T) {
	near, _, _, _ := gates(t)
	state := &recordingFSM{applied: make(chan string, 16)}
	far := raftFollower(t, near, state, func(uint64) {})
	entries := raft.AppendEntriesRequest{RPCHeader: headerFrom(near, "near"), Term: 2, PrevLogEntry: 1, PrevLogTerm: 1, LeaderCommitIndex: 3,
		Entries: []*raft.Log{{Index: 2, Term: 2}, {Index: 3, Term: 2}}}
	if err := near.AppendEntries("far", far.LocalAddr(), &entries, new(raft.AppendEntriesResponse)); err != nil {
		t.Fatal(err)
	}
	snapshot := raft.InstallSnapshotRequest{RPCHeader: headerFrom(near, "near"), SnapshotVersion: 1, Term: 2, LastLogIndex: 2, LastLogTerm: 2,
		Configuration: raft.EncodeConfiguration(raft.Configuration{}), Size: 5}
	var reply raft.InstallSnapshotResponse
	if err := near.InstallSnapshot("far", far.LocalAddr(), &snapshot, &reply, strings.NewReader("older")); err != nil || !reply.Success {
		t.Fatalf("reply = %+v, %v; want success", reply, err)
	}
	if got := far.raft.Load().AppliedIndex(); got != 3 {
		t.Errorf("applied index = %d, want 3", got)
	}
}

func TestSkipCompacted(t *testing.T) {
	for _, test := range []struct {
		compacted, wantPrev uint64
		want                []uint64
	}{{0, 4, []uint64{5, 6}}, {3, 4, []uint64{5, 6}}, {4, 0, []uint64{5, 6}}, {5, 0, []uint64{6}}, {9, 0, nil}} {
		r := raft.AppendEntriesRequest{PrevLogEntry: 4, PrevLogTerm: 1, Entries: []*raft.Log{{Index: 5}, {Index: 6}}}
		skipCompacted(&r, test.compacted)
		var got []uint64
		for _, e := range r.Entries {
			got = append(got, e.Index)
		}
		if r.PrevLogEntry != test.wantPrev || !slices.Equal(got, test.want) {
			t.Errorf("%+v: previous entry %d, entries %v", test, r.PrevLogEntry, got)
		}
	}
}

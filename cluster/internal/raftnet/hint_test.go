package raftnet

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
)

func TestHintIsAnsweredOnceApplied(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g, leader := &Gate{closed: make(chan struct{}), State: fsm.New(fsm.Config{}), Progress: newProgress(time.Second)}, make(chan raft.RPCResponse, 1)
		rpc := g.watchResponse(raft.RPC{RespChan: leader}, &raft.AppendEntriesRequest{PrevLogEntry: 7, LeaderCommitIndex: 7})
		rpc.Respond(&raft.AppendEntriesResponse{Success: true}, nil)
		time.Sleep(time.Second)
		if len(leader) > 0 {
			t.Fatal("the gate responded to the hint before the entry was applied")
		}
		g.State.StoreConfiguration(7, raft.Configuration{})
		if answer := <-leader; !answer.Response.(*raft.AppendEntriesResponse).Success {
			t.Errorf("response = %+v, want success", answer.Response)
		}
	})
}

func TestOnlyAcceptedRequestsCountAsProgress(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g, leader := &Gate{closed: make(chan struct{}), Progress: newProgress(time.Second)}, make(chan raft.RPCResponse, 1)
		time.Sleep(time.Minute)
		for _, accepted := range []bool{false, true} {
			rpc := g.watchResponse(raft.RPC{RespChan: leader}, &raft.AppendEntriesRequest{LeaderCommitIndex: 7, Entries: []*raft.Log{{Index: 8}}})
			rpc.Respond(&raft.AppendEntriesResponse{Success: accepted}, nil)
			<-leader
			if err := g.Progress.Lag(time.Now(), 7); (err == nil) != accepted {
				t.Errorf("accepted: %t, lag: %v", accepted, err)
			}
		}
	})
}

func TestResentRequestGetsTheNewestCommitIndex(t *testing.T) {
	for _, tc := range []struct{ term, want uint64 }{{5, 9}, {4, 2}} {
		g, v := &Gate{Reads: newReads()}, NewVisibility(5, time.Second)
		v.Committed(9, time.Now())
		g.Visibility.Store(v)
		r := &raft.AppendEntriesRequest{Term: tc.term, PrevLogEntry: 2, LeaderCommitIndex: 2, Entries: []*raft.Log{{Index: 3}}}
		if g.watchRequest("a", r); r.LeaderCommitIndex != tc.want {
			t.Errorf("%+v: commit index %d", tc, r.LeaderCommitIndex)
		}
	}
}

func TestChangeIsVisibleOnceHealthyFollowersConfirm(t *testing.T) {
	v, now := NewVisibility(1, time.Hour), time.Now()
	followers := v.Track([]string{"a", "silent"}, now)
	v.Committed(7, now)
	v.replicated("a", 7, true, nil)
	if got := v.due(followers[0]); got != 7 {
		t.Fatalf("due = %d, want 7", got)
	}
	v.confirmed(followers[0])
	if v.Advance(now); v.reached(7) {
		t.Error("the change is visible before all followers have confirmed it")
	}
	if v.Advance(now.Add(time.Hour)); !v.reached(7) {
		t.Error("the change still waits for an unresponsive follower")
	}
}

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
		g, leader := &Gate{closed: make(chan struct{}), State: fsm.New(fsm.Config{})}, make(chan raft.RPCResponse, 1)
		rpc := g.answerOnceApplied(raft.RPC{RespChan: leader}, 7)
		rpc.Respond(&raft.AppendEntriesResponse{Success: true}, nil)
		time.Sleep(time.Second)
		if len(leader) > 0 {
			t.Fatal("answered before the entry was applied")
		}
		g.State.StoreConfiguration(7, raft.Configuration{})
		if answer := <-leader; !answer.Response.(*raft.AppendEntriesResponse).Success {
			t.Errorf("got %+v", answer.Response)
		}
	})
}

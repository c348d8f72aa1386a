package raftnet_test

import (
	"testing"

	"github.com/hashicorp/raft"

	"floe/cluster/internal/raftnet"
	"floe/cluster/internal/raftnet/rafttest"
	"floe/scripts/floetest/virtual"
)

func TestGateLetsOnlyAnUnknownCandidateWithANewerLogStand(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		nodes := rafttest.Start(t, "n1", "n2", "n3")
		voter := nodes[1]
		own, term := voter.Position(), voter.CurrentTerm()
		if want := (raftnet.Position{Term: term, Index: voter.LastIndex()}); own != want {
			t.Fatalf("position = %v, want %v", own, want)
		}
		for _, step := range []struct {
			name, address       string
			term                uint64
			lastTerm, lastIndex uint64
			granted             bool
			termAfter           uint64
		}{
			{"a shorter log", "n4:1", term + 1, own.Term, own.Index - 1, false, term},
			{"the same log", "n4:1", term + 1, own.Term, own.Index, false, term},
			{"a longer log of an older term", "n4:1", term + 1, own.Term - 1, own.Index + 1, false, term},
			{"a longer log", "n4:1", term + 1, own.Term, own.Index + 1, true, term + 1},
			{"another incarnation in that term", "n4:2", term + 1, own.Term, own.Index + 1, false, term + 1},
			{"a shorter log of a newer term", "n4:2", term + 2, own.Term + 1, 1, true, term + 2},
		} {
			var reply raft.RequestVoteResponse
			err := nodes[2].Gate.RequestVote("n2", "n2", &raft.RequestVoteRequest{
				RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("n4"), Addr: []byte(step.address)},
				Term:      step.term, LastLogTerm: step.lastTerm, LastLogIndex: step.lastIndex, LeadershipTransfer: true,
			}, &reply)
			if err != nil || reply.Granted != step.granted || voter.CurrentTerm() != step.termAfter {
				t.Errorf("%s: granted = %v in term %d, error = %v; want %v in term %d",
					step.name, reply.Granted, voter.CurrentTerm(), err, step.granted, step.termAfter)
			}
		}
		var reply raft.RequestPreVoteResponse
		err := nodes[2].Gate.RequestPreVote("n2", "n2", &raft.RequestPreVoteRequest{
			RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("n4"), Addr: []byte("n4:2")},
			Term:      term + 3, LastLogTerm: own.Term, LastLogIndex: own.Index + 1,
		}, &reply)
		if err != nil || !reply.Granted {
			t.Errorf("pre-vote: granted = %v, error = %v", reply.Granted, err)
		}
	})
}

func TestGateWithholdsOnlyANodesOwnUncommittedRemoval(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		sender := rafttest.Start(t, "n1", "n2", "n3")[2]
		only := func(id raft.ServerID) []byte {
			return raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{{ID: id}}})
		}
		for name, entry := range map[string]raft.Log{
			"withheld":           {Type: raft.LogConfiguration, Term: 1, Index: 10, Data: only("n1")},
			"committed":          {Type: raft.LogConfiguration, Term: 1, Index: 9, Data: only("n1")},
			"of an earlier term": {Type: raft.LogConfiguration, Term: 0, Index: 10, Data: only("n1")},
			"of another node":    {Type: raft.LogConfiguration, Term: 1, Index: 10, Data: only("n2")},
			"a command":          {Type: raft.LogCommand, Term: 1, Index: 10, Data: only("n1")},
		} {
			err := sender.Gate.AppendEntries("n2", "n2", &raft.AppendEntriesRequest{ // n2 rejects the old term
				RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax},
				Term:      1, PrevLogEntry: entry.Index - 1, LeaderCommitIndex: 9, Entries: []*raft.Log{&entry},
			}, new(raft.AppendEntriesResponse))
			if (err != nil) != (name == "withheld") {
				t.Errorf("%s: error = %v", name, err)
			}
		}
	})
}

func TestGateWithholdsAVotersUncommittedDemotion(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		sender := rafttest.Start(t, "n1", "n2", "n3")[2]
		data := raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{{ID: "n2", Suffrage: raft.Nonvoter}}})
		virtual.Wait()
		for _, votes := range []bool{true, false} {
			rafttest.Configure(sender.Gate.State, raftnet.Servers{{ID: "n2", Voter: votes}})
			err := sender.Gate.AppendEntries("n2", "n2", &raft.AppendEntriesRequest{ // n2 rejects the old term
				RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax},
				Term:      1, PrevLogEntry: 9, LeaderCommitIndex: 9,
				Entries: []*raft.Log{{Type: raft.LogConfiguration, Term: 1, Index: 10, Data: data}},
			}, new(raft.AppendEntriesResponse))
			if (err != nil) != votes {
				t.Errorf("voter = %t: error = %v", votes, err)
			}
		}
	})
}

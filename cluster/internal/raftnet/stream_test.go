package raftnet

import (
	"errors"
	"io"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster/internal/lifecycle"
	"floe/cluster/internal/rpc"
	"floe/cluster/logstore"
	"floe/fsm"
	"floe/scripts/floetest/memnet"
)

// loopLayer is a stream layer, and an address book in which node n2 has the layer's own address.
type loopLayer struct {
	net.Listener
	t              *testing.T
	worked, failed int
}

func (l *loopLayer) Dial(address raft.ServerAddress, _ time.Duration) (net.Conn, error) {
	return memnet.Of(l.t).DialContext(l.t.Context(), "tcp", string(address))
}
func (l *loopLayer) Pick(id string) (string, bool) { return l.Addr().String(), id == "n2" }
func (l *loopLayer) Worked(string)                 { l.worked++ }
func (l *loopLayer) Failed(string)                 { l.failed++ }

func TestStreamsConnectOnlyToTheIntendedIncarnation(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		loop := &loopLayer{Listener: memnet.Listen(t), t: t}
		streams := NewStreams(loop, loop, &rpc.Endpoint{
			ID: "n2", State: fsm.New(fsm.Config{}), Member: func() raft.ServerAddress { return "n2:7" },
			Life: lifecycle.NewMachine("", logstore.Identity{ClusterID: "c"}, false),
		})
		go streams.Run()
		layer := streams.ForRaft("n2:7")
		dial := func(member raft.ServerAddress) net.Conn {
			conn, err := layer.Dial(streams.Locate(member), time.Second)
			if err != nil {
				t.Fatal(err)
			}
			return conn
		}
		for member, want := range map[raft.ServerAddress]bool{"n2": true, "n2:7": true, "n2:6": false, "n2:8": false} {
			_, _ = dial(member).Write([]byte("x"))
			accepted, _ := layer.Accept()
			if _, err := accepted.Read(make([]byte, 1)); (err == nil) != want {
				t.Errorf("read from a connection for %s: %v", member, err)
			}
		}
		if _, err := dial("n2").Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) { // closed with its label unread
			t.Errorf("read from a connection that no instance takes = %v, want a reset", err)
		}
		streams.Stop()
		for _, member := range []raft.ServerAddress{"n2:7", "n3:7"} {
			if _, err := layer.Dial(streams.Locate(member), time.Second); err == nil {
				t.Errorf("dialled %s, at which nothing listens", member)
			}
		}
		if loop.worked != 5 || loop.failed != 1 {
			t.Errorf("the address book has %d successes and %d failures, want 5 and 1", loop.worked, loop.failed)
		}
		layer.Close()
		if _, err := layer.Accept(); !errors.Is(err, net.ErrClosed) {
			t.Errorf("Accept after Close = %v", err)
		}
	})
}

// Raft repeats a vote to a candidate that has the same address as the one that it voted for.
func TestVoteIsNotRepeatedForAnotherIncarnation(t *testing.T) {
	near, _, _, _ := gates(t)
	far := raftFollower(t, near, &recordingFSM{}, func(uint64) {})
	for _, incarnation := range []uint64{7, 7, 8} {
		candidate := raft.NewNetworkTransport(new(Streams).ForRaft(MemberAddress("other", incarnation)), 1, 0, io.Discard)
		defer candidate.Close()
		r := raft.RequestVoteRequest{RPCHeader: headerFrom(near, "other"), Term: 2, LastLogIndex: 1, LastLogTerm: 1}
		r.Addr = candidate.EncodePeer("other", candidate.LocalAddr())
		var reply raft.RequestVoteResponse
		if err := near.RequestVote("far", far.LocalAddr(), &r, &reply); err != nil || reply.Granted != (incarnation == 7) {
			t.Errorf("incarnation %d: granted = %v, error = %v", incarnation, reply.Granted, err)
		}
	}
}

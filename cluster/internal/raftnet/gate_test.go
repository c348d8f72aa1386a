package raftnet

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"floe/fsm"
)

// openGate fills in a gate's remaining fields and opens it on a loopback socket. Members' Raft addresses are their
// socket addresses.
func openGate(t *testing.T, g *Gate) *Gate {
	g.NewTransport = func() *raft.NetworkTransport {
		inner, err := raft.NewTCPTransport("127.0.0.1:0", nil, 2, time.Minute, io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		return inner
	}
	g.Locate = func(member raft.ServerAddress) raft.ServerAddress { return member }
	g.HasEntry = func(uint64, uint64) bool { return false }
	g.Log, g.State = &Log{AsyncLog: new(AsyncLog), Snapshot: func() uint64 { return 0 }}, fsm.New(fsm.Config{})
	g.Open(g.NewTransport(), time.Second)
	t.Cleanup(func() { g.CloseStreams(); g.Close() })
	return g
}

// gates returns two gates on real sockets. The second responds to every request that it does not refuse.
func gates(t *testing.T) (near, far *Gate, rules *struct{ vote, room error }, acked map[string]uint64) {
	t.Helper()
	rules, acked = &struct{ vote, room error }{}, map[string]uint64{}
	open := func() *Gate {
		g := openGate(t, &Gate{
			MayVote:  func() error { return rules.vote },
			HasSpace: func(int) error { return rules.room },
			Acked:    func(id string, index uint64) { acked[id] = max(acked[id], index) },
		})
		return g
	}
	near, far = open(), open()
	far.State.StoreConfiguration(7, raft.Configuration{}) // the gate responds to a hint only once the state has its entry
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			select {
			case rpc := <-far.Consumer():
				if rpc.Reader != nil {
					_, _ = io.Copy(io.Discard, rpc.Reader)
				}
				rpc.Respond(yes(rpc.Command), nil)
			case <-far.closed:
				return
			}
		}
	}()
	far.SetHeartbeatHandler(func(rpc raft.RPC) { rpc.Respond(&raft.AppendEntriesResponse{Success: true}, nil) })
	t.Cleanup(func() { far.Close(); <-done })
	return near, far, rules, acked
}

func yes(command any) any {
	switch command.(type) {
	case *raft.RequestVoteRequest:
		return &raft.RequestVoteResponse{Granted: true}
	case *raft.RequestPreVoteRequest:
		return &raft.RequestPreVoteResponse{Granted: true}
	case *raft.InstallSnapshotRequest:
		return &raft.InstallSnapshotResponse{Success: true}
	case *raft.TimeoutNowRequest:
		return &raft.TimeoutNowResponse{}
	}
	return &raft.AppendEntriesResponse{Success: true}
}

// requestSenders returns one function for each kind of Raft request, which sends that request from one gate to another.
func requestSenders(from, to *Gate) map[string]func() error {
	at := to.LocalAddr()
	append := func(r raft.AppendEntriesRequest) error {
		r.Term, r.Addr = 1, []byte("x")
		return from.AppendEntries("far", at, &r, new(raft.AppendEntriesResponse))
	}
	return map[string]func() error{
		"vote": func() error {
			return from.RequestVote("far", at, new(raft.RequestVoteRequest), new(raft.RequestVoteResponse))
		},
		"prevote": func() error {
			return from.RequestPreVote("far", at, new(raft.RequestPreVoteRequest), new(raft.RequestPreVoteResponse))
		},
		"timeout": func() error {
			return from.TimeoutNow("far", at, new(raft.TimeoutNowRequest), new(raft.TimeoutNowResponse))
		},
		"heartbeat": func() error { return append(raft.AppendEntriesRequest{}) },
		"commit":    func() error { return append(raft.AppendEntriesRequest{PrevLogEntry: 7, LeaderCommitIndex: 7}) },
		"entries": func() error {
			return append(raft.AppendEntriesRequest{PrevLogEntry: 7, LeaderCommitIndex: 8, Entries: []*raft.Log{{Index: 8}, {Index: 9}}})
		},
		"snapshot": func() error {
			b := make([]byte, 100_000)
			return from.InstallSnapshot("far", at, &raft.InstallSnapshotRequest{LastLogIndex: 20, Size: int64(len(b))}, new(raft.InstallSnapshotResponse), bytes.NewReader(b))
		},
	}
}

// recordingFSM is a state machine that records what was applied.
type recordingFSM struct{ applied chan string }

func (r *recordingFSM) Apply(l *raft.Log) any             { r.applied <- string(l.Data); return nil }
func (*recordingFSM) Snapshot() (raft.FSMSnapshot, error) { return nil, errors.New("none") }
func (*recordingFSM) Restore(io.ReadCloser) error         { return nil }

// termHookStore is a store that calls a hook while a term is written.
type termHookStore struct {
	*raft.InmemStore
	writes func(term uint64)
}

func (s *termHookStore) SetUint64(key []byte, value uint64) error {
	if string(key) == "CurrentTerm" {
		s.writes(value)
	}
	return s.InmemStore.SetUint64(key, value)
}

// raftFollower starts a Raft instance with the id "far" behind a gate. It never starts an election.
func raftFollower(t *testing.T, near *Gate, state raft.FSM, writes func(term uint64)) *Gate {
	t.Helper()
	g := openGate(t, &Gate{MayVote: func() error { return nil }, HasSpace: func(int) error { return nil }, Acked: func(string, uint64) {}})
	conf, store := raft.DefaultConfig(), &termHookStore{raft.NewInmemStore(), writes}
	g.HasEntry = func(index, term uint64) bool {
		var entry raft.Log
		return store.GetLog(index, &entry) == nil && entry.Term == term
	}
	conf.LocalID, conf.LogOutput = "far", io.Discard
	conf.HeartbeatTimeout, conf.ElectionTimeout = time.Hour, time.Hour
	servers := raft.Configuration{Servers: []raft.Server{{ID: "far", Address: g.LocalAddr()}, {ID: "near", Address: near.LocalAddr()}, {ID: "other", Address: "other:1"}}}
	if err := raft.BootstrapCluster(conf, store, store, raft.NewInmemSnapshotStore(), g, servers); err != nil {
		t.Fatal(err)
	}

	r, err := raft.NewRaft(conf, state, store, store, raft.NewInmemSnapshotStore(), g)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = r.Shutdown().Error() })
	g.Attach(r)
	return g
}

// headerFrom returns the header of a request from the given node.
func headerFrom(g *Gate, id string) raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, Addr: []byte(g.LocalAddr()), ID: []byte(id)}
}

// A heartbeat arrives while the next term is being stored. Raft then names its sender as the leader of the new term,
// but Reign must not.
func TestHeartbeatDuringATermChangeNamesNoLeader(t *testing.T) {
	near, _, _, _ := gates(t)
	var far *Gate
	heartbeat := func() {
		ask := raft.AppendEntriesRequest{RPCHeader: headerFrom(near, "near"), Term: 2}
		if err := near.AppendEntries("far", far.LocalAddr(), &ask, new(raft.AppendEntriesResponse)); err != nil {
			t.Error(err)
		}
	}
	far = raftFollower(t, near, &recordingFSM{make(chan string, 16)}, func(term uint64) {
		if term == 3 {
			heartbeat()
		}
	})
	names := func(leader string, in uint64) {
		t.Helper()
		if got, term := far.Reign(); got != leader || term != in {
			t.Errorf("%q leads in term %d, want %q in %d", got, term, leader, in)
		}
	}
	heartbeat()
	names("near", 2)
	vote := raft.RequestVoteRequest{RPCHeader: headerFrom(near, "other"), Term: 3, LastLogIndex: 1, LastLogTerm: 1, LeadershipTransfer: true}
	if err := near.RequestVote("far", far.LocalAddr(), &vote, new(raft.RequestVoteResponse)); err != nil {
		t.Fatal(err)
	}
	names("", 3)
	entries := raft.AppendEntriesRequest{RPCHeader: headerFrom(near, "other"), Term: 3, PrevLogEntry: 1, PrevLogTerm: 1}
	if err := near.AppendEntries("far", far.LocalAddr(), &entries, new(raft.AppendEntriesResponse)); err != nil {
		t.Fatal(err)
	}
	names("other", 3)
}

// A follower has uncommitted entries from the previous leader. The next leader's requests stop short of those entries,
// but carry a commit index beyond them. The follower must not commit them.
func TestEntriesOfAPreviousLeaderAreNotCommitted(t *testing.T) {
	near, _, _, _ := gates(t)
	state := &recordingFSM{make(chan string, 16)}
	far := raftFollower(t, near, state, func(uint64) {})
	entry := func(index, term uint64, data string) *raft.Log {
		return &raft.Log{Index: index, Term: term, Type: raft.LogCommand, Data: []byte(data)}
	}
	for i, ask := range []*raft.AppendEntriesRequest{
		{Term: 2, PrevLogEntry: 1, PrevLogTerm: 1, LeaderCommitIndex: 1, Entries: []*raft.Log{entry(2, 2, "a"), entry(3, 2, "lost"), entry(4, 2, "lost")}},
		{Term: 3, PrevLogEntry: 1, PrevLogTerm: 1, LeaderCommitIndex: 9, Entries: []*raft.Log{entry(2, 2, "a")}},
		{Term: 3, PrevLogEntry: 2, PrevLogTerm: 2, LeaderCommitIndex: 9},
		{Term: 3, PrevLogEntry: 2, PrevLogTerm: 2, LeaderCommitIndex: 9, Entries: []*raft.Log{entry(3, 3, "b"), entry(4, 3, "c")}},
	} {
		ask.RPCHeader = headerFrom(near, "near")
		far.State.StoreConfiguration(9, raft.Configuration{}) // an empty request counts as a hint
		reply := new(raft.AppendEntriesResponse)
		if err := near.AppendEntries("far", far.LocalAddr(), ask, reply); err != nil || !reply.Success {
			t.Fatalf("request %d: %+v, %v", i, reply, err)
		}
	}
	for _, want := range []string{"a", "b", "c"} {
		if got := <-state.applied; got != want {
			t.Errorf("applied %q, want %q", got, want)
		}
	}
}

// A heartbeat of another term, or to a candidate, goes through Raft's main loop.
func TestHeartbeatThatChangesStateUsesTheMainLoop(t *testing.T) {
	near, _, _, _ := gates(t)
	far := raftFollower(t, near, &recordingFSM{}, func(uint64) {})
	aside := 0
	far.SetHeartbeatHandler(func(rpc raft.RPC) {
		aside++
		rpc.Respond(&raft.AppendEntriesResponse{Success: true}, nil)
	})
	for i, want := range []int{1, 0} {
		term := uint64(i + 1)
		aside = 0
		r := raft.AppendEntriesRequest{Term: term, RPCHeader: headerFrom(near, "near")}
		if err := near.AppendEntries("far", far.LocalAddr(), &r, new(raft.AppendEntriesResponse)); err != nil || aside != want {
			t.Errorf("term %d: heartbeats handled outside the main loop = %d, want %d (%v)", term, aside, want, err)
		}
	}
}

func TestGateFiltersRequestsByNodeState(t *testing.T) {
	near, far, rules, acked := gates(t)
	check := func(state string, refused ...string) {
		t.Helper()
		for name, ask := range requestSenders(near, far) {
			want := strings.Contains(strings.Join(refused, " ")+" ", name+" ")
			if err := ask(); (err != nil) != want {
				t.Errorf("%s: %s: got %v, want refused: %v", state, name, err, want)
			}
		}
	}
	check("open")
	if acked["far"] != 8 {
		t.Errorf("acknowledged index = %d, want 8, the last entry that is both committed and stored", acked["far"])
	}
	rules.vote = errors.New("not yet")
	check("not vouched for", "vote", "prevote", "timeout")
	rules.vote, rules.room = nil, errors.New("no space")
	check("full", "entries", "snapshot")
	for _, name := range []string{"entries", "snapshot"} {
		_ = requestSenders(near, far)[name]()
		if got := near.NoSpaceCause("far"); got != "no space" {
			t.Errorf("%s: NoSpaceCause of a full follower = %q, want its refusal", name, got)
		}
		_ = requestSenders(near, far)["heartbeat"]()
		if near.NoSpaceCause("far") == "" {
			t.Error("a heartbeat cleared NoSpaceCause")
		}
		rules.room = nil
		_ = requestSenders(near, far)[name]()
		if near.NoSpaceCause("far") != "" {
			t.Errorf("%s: NoSpaceCause was not cleared after the follower accepted the request", name)
		}
		rules.room = errors.New("no space")
	}
	rules.room = nil
	all := []string{"vote", "prevote", "timeout", "heartbeat", "commit", "entries", "snapshot"}
	near.Isolated.Store(true)
	check("this one silent", all...)
	near.Isolated.Store(false)
	far.Isolated.Store(true)
	check("the other silent", all...)
	far.Isolated.Store(false)
	check("open again")
	far.State.Apply(&raft.Log{Index: 8, Data: []byte("corrupt")})
	check("the other halted", "timeout")
	near.State.Apply(&raft.Log{Index: 8, Data: []byte("corrupt")})
	check("both halted", "vote", "prevote", "timeout")
}

func TestRefusalCountsAndConsumesTheRequestsBytes(t *testing.T) {
	g := &Gate{HasSpace: func(bytes int) error { return fmt.Errorf("%d bytes", bytes) }}
	err := g.checkIncoming(&raft.AppendEntriesRequest{Entries: []*raft.Log{{Data: []byte("ab")}, {Data: []byte("c")}}})
	if !strings.HasSuffix(fmt.Sprint(err), ": 3 bytes") {
		t.Errorf("error = %v, want a refusal of 3 bytes", err)
	}
	body := strings.NewReader("snapshot")
	if respondDirectly(raft.RPC{Reader: body, RespChan: make(chan raft.RPCResponse, 1)}, nil, err); body.Len() > 0 {
		t.Error("the body remains on the connection")
	}
}

func TestGateCountsEntriesButNotHeartbeatsAsReplication(t *testing.T) {
	near, far, _, _ := gates(t)
	send, start := requestSenders(near, far), time.Now()
	for _, kind := range []string{"heartbeat", "entries"} {
		if err := send[kind](); err != nil {
			t.Fatal(err)
		}
		if got := near.ReplicatedAfter("far", start); got != (kind == "entries") {
			t.Errorf("replicated after %s: %v", kind, got)
		}
	}
}

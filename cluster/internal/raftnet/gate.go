package raftnet

import (
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster/internal/rpc"
	"floe/fsm"
)

// Gate is Raft's transport. It filters requests so that a node whose disk hangs is isolated, a node whose data is not
// verified yet neither votes nor campaigns, and a node with a full disk accepts no entries.
type Gate struct {
	// NetworkTransport receives requests. Outgoing requests use pools.
	*raft.NetworkTransport
	// NewTransport returns a transport that only sends.
	NewTransport func() *raft.NetworkTransport
	// Locate returns the dial target for a member; see Streams.Locate.
	Locate func(member raft.ServerAddress) raft.ServerAddress
	// HasEntry reports whether the log holds an entry with that index and term.
	HasEntry func(index, term uint64) bool
	// MayVote and HasSpace return an error if the node must not vote, or must not store that many bytes.
	MayVote  func() error
	HasSpace func(bytes int) error
	// Acked is called when the entry at index is committed and on a follower's disk.
	Acked func(id string, index uint64)
	// State is the local replica. The gate responds to a hint (see hint.go) only after State has applied the entry.
	State *fsm.State
	// Log is the local log. Raft sees a follower's acknowledgement only once the entries are durable in Log too.
	Log *Log
	// ID is this node's id.
	ID string

	// Isolated makes the gate refuse all incoming and outgoing requests.
	Isolated atomic.Bool

	// The gate updates these from the traffic.
	Progress   *Progress // used as a follower
	Reads      *Reads
	Visibility atomic.Pointer[Visibility] // for the last term in which this node led

	raft   atomic.Pointer[raft.Raft] // nil before Attach
	pools  pools
	rpcs   chan raft.RPC
	closed chan struct{}
	once   sync.Once
	newest atomic.Pointer[termLeader] // the leader of the newest term that sent a request

	election time.Duration
	opened   time.Time // heartbeats are aligned to this time

	mu    sync.Mutex
	full  map[string]string // by follower, the cause of its last refusal for lack of space
	links map[string]*link
}

var (
	_ raft.Transport   = (*Gate)(nil)
	_ raft.WithPreVote = (*Gate)(nil)
	_ raft.WithClose   = (*Gate)(nil)
)

// Open starts the gate, which receives requests from the inner transport. Set the exported fields first.
func (g *Gate) Open(inner *raft.NetworkTransport, election time.Duration) *Gate {
	g.NetworkTransport, g.election, g.opened = inner, election, time.Now()
	g.Progress, g.Reads = newProgress(election), newReads()
	g.rpcs, g.closed = make(chan raft.RPC), make(chan struct{})
	g.full, g.links = map[string]string{}, map[string]*link{}
	g.pools.open, g.pools.all = g.NewTransport, map[poolKey]pooled{}
	go g.forward()
	return g
}

var errIsolated = errors.New("node is isolated because a disk operation hangs")

// forward passes incoming requests to Raft unless they are refused.
func (g *Gate) forward() {
	for {
		select {
		case call := <-g.NetworkTransport.Consumer():
			if err := g.checkIncoming(call.Command); err != nil {
				go respondDirectly(call, nil, err)
				continue
			}
			g.recordLeader(call.Command)
			switch r := call.Command.(type) {
			case *raft.AppendEntriesRequest: // not a heartbeat; see SetHeartbeatHandler
				call = g.watchResponse(call, r)
				limitCommit(r)
				skipCompacted(r, g.compacted())
			case *raft.InstallSnapshotRequest:
				if g.answerKnownSnapshot(call, r) {
					continue
				}
			case *raft.RequestPreVoteRequest:
				g.admitCandidate(&r.RPCHeader, Position{r.LastLogTerm, r.LastLogIndex})
			case *raft.RequestVoteRequest:
				g.admitCandidate(&r.RPCHeader, Position{r.LastLogTerm, r.LastLogIndex})
			}
			select {
			case g.rpcs <- call:
			case <-g.closed:
				return
			}
		case <-g.closed:
			return
		}
	}
}

// limitCommit caps a request's commit index at the request's last entry. A Raft v1.8.0 follower commits up to the
// leader's commit index or the end of its own log, whichever is lower. But its log may end with uncommitted entries
// from an earlier leader, and a delayed or resent request with a newer commit index would commit those.
func limitCommit(r *raft.AppendEntriesRequest) {
	r.LeaderCommitIndex = min(r.LeaderCommitIndex, r.PrevLogEntry+uint64(len(r.Entries)))
}

// respondDirectly responds to a request without passing it to Raft. It first drains the request's body, because the
// connection is reused.
func respondDirectly(call raft.RPC, response any, err error) {
	if call.Reader != nil {
		_, _ = io.Copy(io.Discard, call.Reader) // after an error the connection is closed anyway
	}
	call.Respond(response, err)
}

// checkIncoming returns why a request from another node must not reach Raft, or nil.
func (g *Gate) checkIncoming(command any) error {
	if g.Isolated.Load() {
		return errIsolated
	}
	bytes := 0
	switch c := command.(type) {
	case *raft.RequestVoteRequest, *raft.RequestPreVoteRequest:
		return g.MayVote()
	case *raft.TimeoutNowRequest:
		return g.mayCampaign()
	case *raft.AppendEntriesRequest:
		if len(c.Entries) == 0 {
			return nil
		}
		for _, e := range c.Entries {
			bytes += len(e.Data)
		}
	case *raft.InstallSnapshotRequest:
	default:
		return nil
	}
	if err := g.HasSpace(bytes); err != nil {
		return rpc.NoSpace(err)
	}
	return nil
}

// Consumer returns the requests that passed the gate.
func (g *Gate) Consumer() <-chan raft.RPC { return g.rpcs }

// SetHeartbeatHandler applies the gate to heartbeats. Raft handles heartbeats outside its main loop, so that a slow
// disk does not delay them. That is safe only if the heartbeat changes neither the role nor the term, so the gate sends
// all other heartbeats through the main loop. Otherwise a candidate that wins its pre-vote at the same moment would
// enter the next term and still record the old term's leader as its leader.
func (g *Gate) SetHeartbeatHandler(handle func(raft.RPC)) {
	g.NetworkTransport.SetHeartbeatHandler(func(call raft.RPC) {
		if err := g.checkIncoming(call.Command); err != nil {
			call.Respond(nil, err)
			return
		}
		g.recordLeader(call.Command)
		if r, ok := call.Command.(*raft.AppendEntriesRequest); ok && g.in(raft.Follower, r.Term) {
			handle(call)
			return
		}
		select {
		case g.rpcs <- call:
		case <-g.closed:
			call.Respond(nil, raft.ErrTransportShutdown)
		}
	})
}

// AppendEntries sends entries or a heartbeat. Entries are resent until the follower responds; see resend.
func (g *Gate) AppendEntries(id raft.ServerID, target raft.ServerAddress,
	r *raft.AppendEntriesRequest, reply *raft.AppendEntriesResponse) (err error) {
	heartbeat := r.PrevLogEntry == 0 && len(r.Entries) == 0 && r.LeaderCommitIndex == 0
	if heartbeat && !g.awaitHeartbeat(string(id), r.Term) {
		return net.ErrClosed // raftLog does not log this error as a warning
	}
	if g.hasPendingRemoval(r, id) {
		return net.ErrClosed
	}
	sent := time.Now()
	if heartbeat {
		err = g.tryEntries(id, target, r, reply)
		g.recordHeartbeat(string(id), err == nil)
	} else {
		err = g.sendEntries(id, target, r, reply)
	}
	if err == nil && reply.Success && g.in(raft.Leader, r.Term) {
		g.recordContact(string(id), contact{r.Term, sent})
	}
	if err == nil && reply.Success && !heartbeat {
		if err = g.awaitOwnDisk(id, target, r); err == nil {
			g.recordReplicated(string(id))
		}
	}
	return err
}

// tryEntries sends entries or a heartbeat once.
func (g *Gate) tryEntries(id raft.ServerID, target raft.ServerAddress,
	r *raft.AppendEntriesRequest, reply *raft.AppendEntriesResponse) error {
	if g.Isolated.Load() {
		return errIsolated
	}
	done := g.watchRequest(string(id), r)
	err := g.call(id, target, poolFor(r), func(t *raft.NetworkTransport, to raft.ServerAddress) error {
		return t.AppendEntries(id, to, r, reply)
	})
	done(err == nil && reply.Success && reply.Term == r.Term, err)
	g.recordSpace(string(id), len(r.Entries) > 0, err)
	if err == nil && reply.Success {
		g.Acked(string(id), min(r.PrevLogEntry+uint64(len(r.Entries)), r.LeaderCommitIndex))
	}
	return err
}

// recordSpace records whether a follower refused entries for lack of space.
func (g *Gate) recordSpace(id string, entries bool, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if cause, full := rpc.CutNoSpace(err); full {
		g.full[id] = cause
	} else if err == nil && entries {
		delete(g.full, id)
	}
}

// NoSpaceCause returns the reason if a follower refused the last entries for lack of disk space, and otherwise "".
func (g *Gate) NoSpaceCause(id string) string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.full[id]
}

// InstallSnapshot sends a snapshot as soon as the node responds to heartbeats.
func (g *Gate) InstallSnapshot(id raft.ServerID, target raft.ServerAddress,
	r *raft.InstallSnapshotRequest, reply *raft.InstallSnapshotResponse, data io.Reader) error {
	g.awaitResponsive(string(id), r.Term)
	if g.Isolated.Load() {
		return errIsolated
	}
	err := g.call(id, target, logPool, func(t *raft.NetworkTransport, to raft.ServerAddress) error {
		return t.InstallSnapshot(id, to, r, reply, data)
	})
	g.recordSpace(string(id), true, err)
	return err
}

// RequestVote implements raft.Transport.
func (g *Gate) RequestVote(id raft.ServerID, target raft.ServerAddress,
	r *raft.RequestVoteRequest, reply *raft.RequestVoteResponse) error {
	return g.askForVote(id, target, func(t *raft.NetworkTransport, to raft.ServerAddress) error {
		return t.RequestVote(id, to, r, reply)
	})
}

// RequestPreVote implements raft.WithPreVote.
func (g *Gate) RequestPreVote(id raft.ServerID, target raft.ServerAddress,
	r *raft.RequestPreVoteRequest, reply *raft.RequestPreVoteResponse) error {
	return g.askForVote(id, target, func(t *raft.NetworkTransport, to raft.ServerAddress) error {
		return t.RequestPreVote(id, to, r, reply)
	})
}

func (g *Gate) mayCampaign() error {
	if g.Isolated.Load() {
		return errIsolated
	}
	if g.State.Halted() != nil { // as the leader, it would replicate the entry that halted it, which may be corrupt
		return errors.New("this node stopped applying entries and cannot lead")
	}
	return g.MayVote()
}

// TimeoutNow implements raft.Transport.
func (g *Gate) TimeoutNow(id raft.ServerID, target raft.ServerAddress,
	r *raft.TimeoutNowRequest, reply *raft.TimeoutNowResponse) error {
	if g.Isolated.Load() {
		return errIsolated
	}
	return g.call(id, target, controlPool, func(t *raft.NetworkTransport, to raft.ServerAddress) error {
		return t.TimeoutNow(id, to, r, reply)
	})
}

// Release stops forwarding requests, and aborts those that wait to be resent.
func (g *Gate) Release() { g.once.Do(func() { close(g.closed) }) }

// Close implements raft.WithClose.
func (g *Gate) Close() error {
	g.Release()
	g.pools.close()
	return g.NetworkTransport.Close()
}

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

// Gate is Raft's transport, with a say of ours in what passes. It keeps a
// node whose disk hangs silent, a node that has not been vouched for from
// voting and standing, and entries from a node without room for them.
type Gate struct {
	// NetworkTransport receives requests. Those of this node leave through pools.
	*raft.NetworkTransport
	// NewTransport returns a transport that only sends.
	NewTransport func() *raft.NetworkTransport
	// Locate returns the target that such a transport dials to reach a member.
	Locate func(member raft.ServerAddress) raft.ServerAddress
	// HasEntry reports whether the log holds an entry with that index and term.
	HasEntry func(index, term uint64) bool
	// MayVote and HasRoom say why not; nil: it may, it has.
	MayVote func() error
	HasRoom func(bytes int) error
	// Acked hears what a follower has for good: the entry at index is
	// committed and on its disk.
	Acked func(id string, index uint64)
	// State has to apply a hinted entry before the hint is answered.
	State *fsm.State
	// Log is this node's. A follower's reply waits until it has the entries too.
	Log *Log
	// ID is this node's.
	ID string

	// Isolated refuses everything, both ways, while it is set.
	Isolated atomic.Bool

	// The gate keeps these up to date from what passes.
	Progress   *Progress // of the leader, as a follower hears of it
	Reads      *Reads
	Visibility atomic.Pointer[Visibility] // of the last term that this node led

	raft   atomic.Pointer[raft.Raft] // nil before Attach
	pools  pools
	rpcs   chan raft.RPC
	closed chan struct{}
	once   sync.Once
	newest atomic.Pointer[reign] // of those that were heard of here

	election time.Duration
	opened   time.Time // rounds of heartbeats count from here

	mu      sync.Mutex
	full    map[string]string // what followers without room said last
	reached map[string]*reach
}

var (
	_ raft.Transport   = (*Gate)(nil)
	_ raft.WithPreVote = (*Gate)(nil)
	_ raft.WithClose   = (*Gate)(nil)
)

// Open gives a gate, whose functions are set, what it stands before.
func (g *Gate) Open(inner *raft.NetworkTransport, election time.Duration) *Gate {
	g.NetworkTransport, g.election, g.opened = inner, election, time.Now()
	g.Progress, g.Reads = newProgress(election), newReads()
	g.rpcs, g.closed = make(chan raft.RPC), make(chan struct{})
	g.full, g.reached = map[string]string{}, map[string]*reach{}
	g.pools.open, g.pools.all = g.NewTransport, map[poolKey]pooled{}
	go g.pass()
	return g
}

var errIsolated = errors.New("silent: a disk operation hangs")

// pass hands on what others ask, unless it is refused.
func (g *Gate) pass() {
	for {
		select {
		case call := <-g.NetworkTransport.Consumer():
			if err := g.refuses(call.Command); err != nil {
				go turnAway(call, nil, err)
				continue
			}
			g.noteReign(call.Command)
			switch r := call.Command.(type) {
			case *raft.AppendEntriesRequest: // no heartbeat: those go by the handler
				call = g.watchAnswer(call, r)
				bound(r)
				skipCompacted(r, g.compacted())
			case *raft.InstallSnapshotRequest:
				if g.answerKnownSnapshot(call, r) {
					continue
				}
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

// bound has a request commit nothing beyond its own entries: those up to there
// are the leader's. Raft v1.8.0 commits all that a follower has, up to the
// leader's commit index, also what it got from a leader before: if a request
// was made when the leader's log ended, or is sent again, and carries less than that.
func bound(r *raft.AppendEntriesRequest) {
	r.LeaderCommitIndex = min(r.LeaderCommitIndex, r.PrevLogEntry+uint64(len(r.Entries)))
}

// turnAway answers in Raft's place. What belongs to the request is read first:
// the connection goes on behind it.
func turnAway(call raft.RPC, response any, err error) {
	if call.Reader != nil {
		_, _ = io.Copy(io.Discard, call.Reader) // the connection ends where this fails
	}
	call.Respond(response, err)
}

// refuses says why a request of another node is not passed on.
func (g *Gate) refuses(command any) error {
	if g.Isolated.Load() {
		return errIsolated
	}
	bytes := 0
	switch c := command.(type) {
	case *raft.RequestVoteRequest, *raft.RequestPreVoteRequest:
		return g.MayVote()
	case *raft.TimeoutNowRequest:
		return g.mayStand()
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
	if err := g.HasRoom(bytes); err != nil {
		return rpc.NoSpace(err)
	}
	return nil
}

// Consumer gives Raft what is passed on.
func (g *Gate) Consumer() <-chan raft.RPC { return g.rpcs }

// SetHeartbeatHandler has a silent node answer no heartbeat either. Raft takes
// heartbeats beside all else, so that one is heard while the disk is slow; that
// is safe only as long as they change nothing. One that ends a candidature, or
// begins a term, waits its turn: a candidate that wins its pre-vote meanwhile
// would be in the next term and name the leader of this one.
func (g *Gate) SetHeartbeatHandler(handle func(raft.RPC)) {
	g.NetworkTransport.SetHeartbeatHandler(func(call raft.RPC) {
		if err := g.refuses(call.Command); err != nil {
			call.Respond(nil, err)
			return
		}
		g.noteReign(call.Command)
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

// AppendEntries sends entries or a heartbeat. Entries are sent until they are
// answered; see persist.
func (g *Gate) AppendEntries(id raft.ServerID, target raft.ServerAddress, r *raft.AppendEntriesRequest, reply *raft.AppendEntriesResponse) (err error) {
	heartbeat := r.PrevLogEntry == 0 && len(r.Entries) == 0 && r.LeaderCommitIndex == 0
	if heartbeat && !g.awaitHeartbeat(string(id), r.Term) {
		return net.ErrClosed // which is not logged as a warning
	}
	sent := time.Now()
	if heartbeat {
		err = g.tryEntries(id, target, r, reply)
		g.noteHeartbeat(string(id), err == nil)
	} else {
		err = g.sendEntries(id, target, r, reply)
	}
	if err == nil && reply.Success && g.in(raft.Leader, r.Term) {
		g.noteContact(string(id), contact{r.Term, sent})
	}
	if err == nil && reply.Success && !heartbeat {
		if err = g.awaitOwnDisk(id, target, r); err == nil {
			g.noteReplicated(string(id))
		}
	}
	return err
}

// tryEntries sends entries or a heartbeat once.
func (g *Gate) tryEntries(id raft.ServerID, target raft.ServerAddress, r *raft.AppendEntriesRequest, reply *raft.AppendEntriesResponse) error {
	if g.Isolated.Load() {
		return errIsolated
	}
	done := g.watchRequest(string(id), r)
	err := g.call(id, target, poolFor(r), func(t *raft.NetworkTransport, to raft.ServerAddress) error {
		return t.AppendEntries(id, to, r, reply)
	})
	done(err == nil && reply.Success && reply.Term == r.Term, err)
	g.noteRoom(string(id), len(r.Entries) > 0, err)
	if err == nil && reply.Success {
		g.Acked(string(id), min(r.PrevLogEntry+uint64(len(r.Entries)), r.LeaderCommitIndex))
	}
	return err
}

// noteRoom remembers who has no room.
func (g *Gate) noteRoom(id string, entries bool, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if cause, full := rpc.CutNoSpace(err); full {
		g.full[id] = cause
	} else if err == nil && entries {
		delete(g.full, id)
	}
}

// WithoutRoom returns what a follower said when it had no room for entries
// the last time it was sent any, "" where it took them.
func (g *Gate) WithoutRoom(id string) string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.full[id]
}

// InstallSnapshot sends a snapshot, once the node answers.
func (g *Gate) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, r *raft.InstallSnapshotRequest, reply *raft.InstallSnapshotResponse, data io.Reader) error {
	g.awaitReach(string(id), r.Term)
	if g.Isolated.Load() {
		return errIsolated
	}
	err := g.call(id, target, logPool, func(t *raft.NetworkTransport, to raft.ServerAddress) error {
		return t.InstallSnapshot(id, to, r, reply, data)
	})
	g.noteRoom(string(id), true, err)
	return err
}

// RequestVote asks for a vote.
func (g *Gate) RequestVote(id raft.ServerID, target raft.ServerAddress, r *raft.RequestVoteRequest, reply *raft.RequestVoteResponse) error {
	if err := g.mayStand(); err != nil {
		return err
	}
	return g.call(id, target, controlPool, func(t *raft.NetworkTransport, to raft.ServerAddress) error {
		return t.RequestVote(id, to, r, reply)
	})
}

// RequestPreVote asks whether a vote would be given.
func (g *Gate) RequestPreVote(id raft.ServerID, target raft.ServerAddress, r *raft.RequestPreVoteRequest, reply *raft.RequestPreVoteResponse) error {
	if err := g.mayStand(); err != nil {
		return err
	}
	return g.call(id, target, controlPool, func(t *raft.NetworkTransport, to raft.ServerAddress) error {
		return t.RequestPreVote(id, to, r, reply)
	})
}

func (g *Gate) mayStand() error {
	if g.Isolated.Load() {
		return errIsolated
	}
	if g.State.Halted() != nil { // as the leader it would replicate the entry, which may be corrupt
		return errors.New("this node stopped applying entries and cannot lead")
	}
	return g.MayVote()
}

// TimeoutNow has another node stand for election.
func (g *Gate) TimeoutNow(id raft.ServerID, target raft.ServerAddress, r *raft.TimeoutNowRequest, reply *raft.TimeoutNowResponse) error {
	if g.Isolated.Load() {
		return errIsolated
	}
	return g.call(id, target, controlPool, func(t *raft.NetworkTransport, to raft.ServerAddress) error {
		return t.TimeoutNow(id, to, r, reply)
	})
}

// Release ends what waits to be sent again; nothing is passed on any more.
func (g *Gate) Release() { g.once.Do(func() { close(g.closed) }) }

// Close ends the transport.
func (g *Gate) Close() error {
	g.Release()
	g.pools.close()
	return g.NetworkTransport.Close()
}

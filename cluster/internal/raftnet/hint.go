package raftnet

import (
	"time"

	"github.com/hashicorp/raft"
)

// Raft tells followers about a commit with the next entries, or after CommitTimeout. A hint tells them at once. It is
// an empty AppendEntries that refers to a committed entry of the leader's term. Raft might have sent the same message
// itself, so it is harmless however late it arrives. A follower responds to a hint only after it has applied the entry.

// applyTimeout limits how long the response to a hint is withheld.
const applyTimeout = 5 * time.Second

// HintFollower sends hints to one follower until it is removed or the term ends. At most one hint is in flight, and it
// covers all changes committed before it was sent. A failed hint is repeated when replication next succeeds.
func (g *Gate) HintFollower(v *Visibility, f *FollowerState) {
	for range f.wake {
		if v.suspect(f) { // check at once whether the follower is down; Raft would back off first
			if err := g.SendHeartbeat(f.id, v.Term); err != nil {
				v.replicated(f.id, 0, false, err)
				continue
			}
		}
		for index := v.due(f); index != 0; index = v.due(f) {
			request := g.heartbeatRequest(v.Term)
			request.PrevLogEntry, request.PrevLogTerm, request.LeaderCommitIndex = index, v.Term, index
			var reply raft.AppendEntriesResponse
			err := g.tryEntries(raft.ServerID(f.id), raft.ServerAddress(f.id), request, &reply)
			if err != nil || !reply.Success {
				break
			}
			v.confirmed(f)
		}
	}
}

// SendHeartbeat sends one heartbeat as the leader of term.
func (g *Gate) SendHeartbeat(id string, term uint64) error {
	var reply raft.AppendEntriesResponse
	return g.tryEntries(raft.ServerID(id), raft.ServerAddress(id), g.heartbeatRequest(term), &reply)
}

// heartbeatRequest returns a heartbeat of this node as the leader of term.
func (g *Gate) heartbeatRequest(term uint64) *raft.AppendEntriesRequest {
	id := raft.ServerID(g.ID)
	return &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{
			ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: g.EncodePeer(id, g.LocalAddr()),
		},
		Term: term,
	}
}

// isHint distinguishes a hint from Raft's own requests, which all set Leader.
func isHint(r *raft.AppendEntriesRequest) bool {
	//lint:ignore SA1019 Raft still sets the field, and hints never have.
	return len(r.Leader) == 0 && len(r.Entries) == 0 && r.LeaderCommitIndex > 0
}

// watchResponse intercepts Raft's response to r, and returns the RPC to pass to Raft. If Raft accepts the request, that
// is recorded in Progress. The response to a hint is withheld until the state has applied the entry, because Raft
// responds as soon as it has queued the entry.
func (g *Gate) watchResponse(rpc raft.RPC, r *raft.AppendEntriesRequest) raft.RPC {
	commit, hint := r.LeaderCommitIndex, isHint(r)
	index := min(commit, r.PrevLogEntry)
	leader, answers := rpc.RespChan, make(chan raft.RPCResponse, 1)
	rpc.RespChan = answers
	go func() {
		select {
		case answer := <-answers:
			if reply, ok := answer.Response.(*raft.AppendEntriesResponse); ok && reply.Success {
				g.Progress.record(time.Now(), commit)
				reply.Success = !hint || g.awaitApplied(index)
			}
			leader <- answer
		case <-g.closed:
		}
	}()
	return rpc
}

func (g *Gate) awaitApplied(index uint64) bool {
	limit := time.NewTimer(applyTimeout)
	defer limit.Stop()
	for changed := g.State.Changed(); g.State.View().Index < index; changed = g.State.Changed() {
		if g.State.Halted() != nil {
			return false
		}
		select {
		case <-changed:
		case <-limit.C:
			return false
		case <-g.closed:
			return false
		}
	}
	return true
}

// watchRequest is called before each AppendEntries is sent, and returns a function that records the outcome. It also
// updates the commit index of a resent request, so that a returning follower learns how far behind it is.
func (g *Gate) watchRequest(id string, r *raft.AppendEntriesRequest) func(accepted bool, err error) {
	ticket, v := g.Reads.Newest(), g.Visibility.Load()
	index := r.PrevLogEntry + uint64(len(r.Entries))
	replicates := index > 0 && !isHint(r)
	if replicates && v != nil && v.Term == r.Term {
		r.LeaderCommitIndex = max(r.LeaderCommitIndex, v.lastCommitted())
	}
	return func(accepted bool, err error) {
		if accepted {
			g.Reads.confirm(id, confirmation{r.Term, ticket})
		}
		if v := g.Visibility.Load(); replicates && v != nil && v.Term == r.Term {
			v.replicated(id, index, accepted, err)
		}
	}
}

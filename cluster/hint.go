package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"floe/fsm"
)

// Raft tells followers of a commit with the next entries, or after
// CommitTimeout. A hint tells them at once. It is an empty AppendEntries of the
// leader's term about a committed entry of that term: a message that Raft might
// have sent itself, and harmless however late it arrives. A follower answers a
// hint only after it has applied the entry.

// hint sends hints whenever this node leads.
func (h *half) hint(ctx context.Context) {
	for ctx.Err() == nil {
		changed := h.n.leaders.changed.next()
		if term := h.raft.CurrentTerm(); h.leadsIn(term) {
			h.hintDuring(ctx, term)
		}
		waitFor(ctx, changed, h.n.cfg.Timing.Election)
	}
}

// leadsIn tells whether this node leads in a term that it has reached before.
func (h *half) leadsIn(term uint64) bool {
	return h.raft.State() == raft.Leader && h.raft.CurrentTerm() == term && !h.trans.silent.Load()
}

// hintDuring maintains the visibility of one term.
func (h *half) hintDuring(ctx context.Context, term uint64) {
	v := newVisibility(term, h.progress.patience)
	defer close(v.ended)
	defer v.track(nil, time.Time{})
	track := func(ids []string, since time.Time) {
		for _, f := range v.track(slices.DeleteFunc(ids, func(id string) bool { return id == h.n.id }), since) {
			h.wg.Go(func() { h.hintFollower(v, f) })
		}
	}
	// Silence counts from the end of the last leadership, so a leader that went
	// silent is not waited for in full again after the election. Every node has
	// half an election timeout to answer the new leader.
	servers := h.n.View().Servers
	track(serverIDs(h.servers()), later(h.progress.lastHeard(), time.Now().Add(h.n.cfg.Timing.Election/2-v.patience)))
	h.visibility.Store(v)
	timer := time.NewTimer(v.patience)
	defer timer.Stop()
	for changed := h.n.leaders.changed.next(); h.leadsIn(term); {
		last := h.replica.latest.Load()
		if now := h.n.View().Servers; !slices.Equal(now, servers) {
			servers = now
			track(serverIDs(h.servers()), time.Now())
		}
		if last != nil && last.term == term {
			v.committed(last.index, time.Now())
		}
		timer.Reset(v.advance(time.Now()))
		select {
		case <-h.replica.nudge:
		case <-v.wake:
		case <-timer.C:
		case <-changed:
			changed = h.n.leaders.changed.next()
		case <-ctx.Done():
			return
		}
	}
}

// hintFollower keeps at most one hint in flight to a follower, so concurrent
// changes share it. A failed hint is repeated when replication next succeeds.
func (h *half) hintFollower(v *visibility, f *followerState) {
	for range f.wake {
		if v.suspect(f) { // find out now, without Raft's pauses, whether it is down
			if err := h.sendHeartbeat(f.id, v.term); err != nil {
				v.replicated(f.id, 0, false, err)
				continue
			}
		}
		for index := v.due(f); index != 0; index = v.due(f) {
			request := h.heartbeatRequest(v.term)
			request.PrevLogEntry, request.PrevLogTerm, request.LeaderCommitIndex = index, v.term, index
			var reply raft.AppendEntriesResponse
			if err := h.trans.tryEntries(raft.ServerID(f.id), raft.ServerAddress(f.id), request, &reply); err != nil || !reply.Success {
				break
			}
			v.confirmed(f)
		}
	}
}

// sendHeartbeat sends one heartbeat as the leader of term.
func (h *half) sendHeartbeat(id string, term uint64) error {
	return h.trans.tryEntries(raft.ServerID(id), raft.ServerAddress(id), h.heartbeatRequest(term), new(raft.AppendEntriesResponse))
}

// heartbeatRequest returns a heartbeat of this node as the leader of term.
func (h *half) heartbeatRequest(term uint64) *raft.AppendEntriesRequest {
	id := raft.ServerID(h.n.id)
	return &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: h.trans.EncodePeer(id, raft.ServerAddress(id))},
		Term:      term,
	}
}

// isHint tells a hint from Raft's own requests, which all set Leader.
func isHint(r *raft.AppendEntriesRequest) bool {
	//lint:ignore SA1019 Raft still sets the field, and hints never have.
	return len(r.Leader) == 0 && len(r.Entries) == 0 && r.LeaderCommitIndex > 0
}

// answerOnceApplied returns rpc, a hint, with its answer held back until the
// state has applied the entry. Raft answers as soon as it has queued the entry.
func (g *gate) answerOnceApplied(rpc raft.RPC, state *fsm.State, index uint64) raft.RPC {
	leader, answers := rpc.RespChan, make(chan raft.RPCResponse, 1)
	rpc.RespChan = answers
	go func() {
		select {
		case answer := <-answers:
			if reply, ok := answer.Response.(*raft.AppendEntriesResponse); ok && reply.Success {
				reply.Success = g.awaitApplied(state, index)
			}
			leader <- answer
		case <-g.closed:
		}
	}()
	return rpc
}

func (g *gate) awaitApplied(state *fsm.State, index uint64) bool {
	limit := time.NewTimer(DefaultTimeout)
	defer limit.Stop()
	for changed := state.Changed(); state.View().Index < index; changed = state.Changed() {
		if state.Halted() != nil {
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

// watchRequest is called before each AppendEntries is sent. The function that
// it returns takes the outcome.
//
// It also updates the commit index of a request that is sent again, so that a
// follower that was away learns how far behind it is.
func (h *half) watchRequest(id string, r *raft.AppendEntriesRequest) func(accepted bool, err error) {
	ticket, v := h.reads.newest(), h.visibility.Load()
	index := r.PrevLogEntry + uint64(len(r.Entries))
	replicates := index > 0 && !isHint(r)
	if replicates && v != nil && v.term == r.Term && h.n.View().Version >= fsm.Version4 {
		r.LeaderCommitIndex = max(r.LeaderCommitIndex, v.lastCommitted())
	}
	return func(accepted bool, err error) {
		if accepted {
			h.reads.confirm(id, confirmation{r.Term, ticket})
		}
		if v := h.visibility.Load(); replicates && v != nil && v.term == r.Term {
			v.replicated(id, index, accepted, err)
		}
	}
}

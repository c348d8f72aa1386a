package cluster

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster/wake"
)

// transferTimeout bounds a change of the leader that somebody asked for.
const transferTimeout = 10 * time.Second

// maxLag is how many entries the next leader may be behind.
const maxLag = 1024

// Transfer makes another voter the leader: the one of that id, or, where it
// is empty, the one that is furthest. After an error other than ctx's the
// leader is the old one (*[Refused]), or there was none (*[NoQuorum]). from says
// who asked, for people; the leader logs it.
func (n *Node) Transfer(ctx context.Context, id, from string) error {
	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	if n.half.Load() == nil {
		return refused(CodeNotMember, "%v", n.errOutOfService())
	}
	old, err := n.requestTransfer(ctx, transferRequest{ID: id, From: from})
	if err != nil {
		return err
	}
	for {
		changed := n.leaders.Changed.Next()
		now := n.LeaderID()
		if now != "" && now != old && (id == "" || now == id) {
			n.awaitAgreement(ctx)
			return nil
		}
		if !wake.After(ctx, transferTimeout, changed) {
			return refused(CodeUnchanged, "leadership did not pass to %s within %v; the leader is %s", cmp.Or(id, "another node"), transferTimeout, n.LeaderID())
		}
	}
}

// requestTransfer has the leader, whoever that is by now, give leadership
// away, and returns its id.
func (n *Node) requestTransfer(ctx context.Context, r transferRequest) (string, error) {
	asked := time.Now()
	for {
		changed := n.leaders.Changed.Next()
		leader, err := n.awaitLeader(ctx, asked)
		if err != nil {
			return "", err
		}
		_, err = askNode[struct{}](ctx, n, leader, "cluster.transfer", r)
		if err == nil {
			return leader, nil
		}
		again := codeOf(err) == codeNotLeader || notSent(err)
		if !again || !wake.After(ctx, 5*retryPause, changed) {
			return "", err
		}
	}
}

type transferRequest struct {
	ID   string `json:"id"`
	From string `json:"from,omitempty"`
}

// transfer answers as the leader.
func (n *Node) transfer(ctx context.Context, caller string, r transferRequest) (struct{}, error) {
	h := n.half.Load()
	if h == nil || !h.leads() {
		return struct{}{}, errNotLeader
	}
	n.log.Info("leadership transfer requested", "to", cmp.Or(r.ID, "another node"), "from", cmp.Or(r.From, "node "+caller))
	if r.ID == "" {
		return struct{}{}, h.transferAny(ctx)
	}
	if r.ID == n.id {
		return struct{}{}, refused(CodeUnchanged, "node %s is the leader already", n.id)
	}
	voter, found := h.suffrage(r.ID)
	if !found {
		return struct{}{}, refused(CodeUnknownNode, "node %s is not in the cluster; floe members lists those that are", r.ID)
	}
	if !voter {
		return struct{}{}, refused(CodeNotVoter, "node %s has no vote and can't lead", r.ID)
	}
	info, ok := n.askAround(ctx, []string{r.ID})[r.ID]
	if !ok {
		return struct{}{}, refused(CodeLagging, "node %s does not answer and can't lead now", r.ID)
	}
	if view := n.View(); info.Applied+maxLag < view.Index {
		return struct{}{}, refused(CodeLagging, "node %s is %d entries behind and can't lead now", r.ID, view.Index-info.Applied)
	}
	return struct{}{}, h.transferTo(ctx, r.ID)
}

// transferTries is how often leadership is offered: Raft gives up after an
// election time-out, which is little on a busy machine.
const transferTries = 3

// transferTo asks Raft for it once the other node has taken all there is, each
// time. One that takes no entries, for want of room for example, must not be
// asked for twice: Raft v1.8.0 (leadershipTransfer) puts a question to what
// sends that node entries, and waits for ever to put the next one, while which
// this leader would refuse all changes.
func (h *half) transferTo(ctx context.Context, id string) (err error) {
	for range transferTries {
		if err := h.awaitCaughtUp(ctx, id); err != nil {
			return err
		}
		_, err = h.await(ctx, func() raft.Future {
			return h.raft.LeadershipTransferToServer(raft.ServerID(id), raft.ServerAddress(id))
		})
		if err == nil || !h.leads() { // it went after all, or to somebody else: who asked sees
			return nil
		}
		h.transferFailed.Store(new(time.Now()))
		if ctx.Err() != nil {
			break
		}
		if errors.Is(err, raft.ErrLeadershipTransferInProgress) || errors.Is(err, raft.ErrEnqueueTimeout) { // somebody else asked too, or Raft is not done with the try before
			wake.After(ctx, h.n.cfg.Timing.Election/2)
		}
	}
	if err != nil {
		return refused(CodeUnchanged, "leadership stays with %s: %v", h.n.id, err)
	}
	return nil
}

// awaitCaughtUp waits until a node has all that is applied here by now, as long
// as Raft's tries would take. After a failed try, replication must also have moved:
// it stands still while this node's own disk hangs.
func (h *half) awaitCaughtUp(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, transferTries*h.n.cfg.Timing.Election)
	defer cancel()
	index, applied := h.n.View().Index, uint64(0)
	for h.leads() {
		info, ok := h.n.askAround(ctx, []string{id})[id]
		if ok {
			applied = info.Applied
		}
		if info.Halted {
			return refused(CodeLagging, "node %s stopped applying entries and cannot lead", id)
		}
		if failed := h.transferFailed.Load(); applied >= index && (failed == nil || h.trans.ReplicatedAfter(id, *failed)) {
			break
		}
		if !wake.After(ctx, 10*time.Millisecond) {
			if applied >= index {
				return refused(CodeUnchanged, "leadership stays with %s: replication to node %s makes no progress", h.n.id, id)
			}
			return refused(CodeLagging, "node %s is %d entries behind, does not catch up, and can't lead now", id, index-applied)
		}
	}
	return nil
}

// transferAny gives leadership to the live voter that is furthest; nodes
// that drain, have no room or stopped applying come last.
func (h *half) transferAny(ctx context.Context) error {
	best, err := h.successor(ctx)
	if err != nil {
		return err
	}
	return h.transferTo(ctx, best.ID)
}

// successor returns the voter that is to lead next.
func (h *half) successor(ctx context.Context) (nodeInfo, error) {
	voters := except(h.voters(), h.n.id)
	if len(voters) == 0 {
		return nodeInfo{}, refused(CodeUnchanged, "node %s is the only voter", h.n.id)
	}
	var best *nodeInfo
	for _, info := range h.n.askAround(ctx, voters) {
		if best == nil || better(info, *best) {
			best = &info
		}
	}
	if best == nil {
		return nodeInfo{}, refused(CodeUnchanged, "no other voter answers")
	}
	return *best, nil
}

func better(a, b nodeInfo) bool {
	switch {
	case a.Halted != b.Halted:
		return b.Halted
	case a.Unproven != b.Unproven:
		return b.Unproven
	case a.Full != b.Full:
		return b.Full
	case a.Draining != b.Draining:
		return b.Draining
	case a.Applied != b.Applied:
		return a.Applied > b.Applied
	}
	return a.ID < b.ID
}

// handOver gives leadership away before this node's Raft stops. It may fail:
// the others then elect. After a failed append no follower could count as caught up.
func (h *half) handOver() {
	if h.raft.State() != raft.Leader || len(h.servers()) == 1 || h.trans.Log.Failed() {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), h.stopTime(h.n.cfg.Timing.askTime()+2*h.n.cfg.Timing.Election))
	defer cancel()
	if err := h.transferAny(ctx); err != nil {
		h.n.log.Info("leadership transfer failed", "reason", err)
	}
}

// Drain prepares for this node's stop: leadership goes elsewhere and others
// see it as draining. It stays a member. undo takes it back. Where it led,
// another leader stands when it returns. from says who asked, for people.
func (n *Node) Drain(ctx context.Context, undo bool, from string) error {
	n.draining.Store(!undo)
	n.log.Info(map[bool]string{false: "drains", true: "takes part again"}[undo], "from", from)
	n.poke.Fire()
	h := n.half.Load()
	if undo || h == nil || !h.leads() || len(h.servers()) == 1 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	if err := h.transferAny(ctx); err != nil {
		return err
	}
	n.awaitAgreement(ctx)
	return nil
}

// agreementTime bounds the wait for all nodes to know a new leader.
const agreementTime = 2 * time.Second

// awaitAgreement waits, for a while, until every node that answers names one
// and the same leader: whoever looks then finds one.
func (n *Node) awaitAgreement(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, agreementTime)
	defer cancel()
	for !n.agreed(ctx) && wake.After(ctx, retryPause) {
	}
}

func (n *Node) agreed(ctx context.Context) bool {
	leader := n.LeaderID()
	for _, info := range n.askAround(ctx, serverNames(n.View())) {
		if info.Leader != leader {
			return false
		}
	}
	return leader != ""
}

// Draining tells whether Drain was called.
func (n *Node) Draining() bool { return n.draining.Load() }

// StopBy limits the optional steps of the coming stop, the leadership transfer
// and the gossip farewell, so that Run returns by the deadline. Call it before
// Run's context ends.
func (n *Node) StopBy(deadline time.Time) {
	if h := n.half.Load(); h != nil {
		h.stopBy.Store(&deadline)
	}
}

// stopTime returns how long a step of the stop may take that would like to have
// wish. It is never zero, which memberlist takes for no limit.
func (h *half) stopTime(wish time.Duration) time.Duration {
	if deadline := h.stopBy.Load(); deadline != nil {
		wish = min(wish, time.Until(*deadline)*3/4)
	}
	// A transfer between healthy nodes is worth a moment even when time is up.
	return max(wish, 100*time.Millisecond)
}

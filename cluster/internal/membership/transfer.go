package membership

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster/internal/discovery"
	"floe/cluster/internal/rpc"
	"floe/cluster/wake"
)

const (
	// TransferTimeout limits a leadership transfer that a user requested.
	TransferTimeout = 10 * time.Second
	// maxTransferLag is how many entries a requested successor may lack.
	maxTransferLag = 1024
	// transferAttempts is how often a transfer is tried. Raft abandons an attempt after one election timeout, which can
	// be too short on a busy machine.
	transferAttempts = 3
)

type transferRequest struct {
	ID   string `json:"id"`
	From string `json:"from,omitempty"`
}

// transfer passes leadership to the node with that id, or to the best successor if id is "".
func (l *Leader) transfer(ctx context.Context, id string) error {
	switch servers := l.Raft.Servers(); {
	case id == "":
		return l.TransferToBest(ctx)
	case id == l.ID:
		return rpc.Refuse(rpc.CodeUnchanged, "node %s is the leader already", id)
	case !servers.Has(id):
		return unknownNode(id)
	case !servers.IsVoter(id):
		return rpc.Refuse(rpc.CodeNotVoter, "node %s has no vote and can't lead", id)
	}
	h, ok := l.Peers.Poll(ctx, id)[id]
	if !ok {
		return rpc.Refuse(rpc.CodeLagging, "node %s does not answer and can't lead now", id)
	}
	if index := l.View().Index; h.Applied+maxTransferLag < index {
		return rpc.Refuse(rpc.CodeLagging, "node %s is %d entries behind and can't lead now", id, index-h.Applied)
	}
	return l.transferTo(ctx, id)
}

// TransferToBest passes leadership to the responsive voter that ranks first; see betterSuccessor.
func (l *Leader) TransferToBest(ctx context.Context) error {
	best, err := l.successor(ctx)
	if err != nil {
		return err
	}
	return l.transferTo(ctx, best.ID)
}

// Yield transfers leadership if another voter can store changes.
func (l *Leader) Yield(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, l.PollTimeout+2*l.Election)
	defer cancel()
	best, err := l.successor(ctx)
	if err != nil || l.canSucceed(best) != nil {
		return
	}
	if err := l.transferTo(ctx, best.ID); err != nil {
		l.Log.Info("leadership transfer failed", "reason", err)
	}
}

// canSucceed returns nil if a node can store changes once it leads. A halted leader serves no reads, so no follower
// can report that it keeps up; its space, halt and role decide then.
func (l *Leader) canSucceed(h discovery.Hello) error {
	if l.Halted != nil && l.Halted() {
		h.CannotStore = ""
	}
	return h.CanStore()
}

// transferTo transfers leadership to a node, and waits before each attempt until that node has caught up. The wait is
// essential for a node that accepts no entries, for example because its disk is full. In a second attempt, Raft v1.8.0
// (leadershipTransfer) would block forever on that node's replication goroutine, and reject all changes.
func (l *Leader) transferTo(ctx context.Context, id string) (err error) {
	for range transferAttempts {
		if err := l.awaitCaughtUp(ctx, id); err != nil {
			return err
		}
		if err = l.Raft.OfferLeadership(ctx, id); err == nil || !l.Raft.Leads() {
			return nil // leadership has moved; the caller checks where to
		}
		l.transferFailed.Store(new(time.Now()))
		if ctx.Err() != nil {
			break
		}
		if errors.Is(err, raft.ErrLeadershipTransferInProgress) || errors.Is(err, raft.ErrEnqueueTimeout) {
			wake.After(ctx, l.Election/2) // a concurrent transfer, or the previous attempt, is still running
		}
	}
	return rpc.Refuse(rpc.CodeUnchanged, "leadership stays with %s: %v", l.ID, err)
}

// awaitCaughtUp waits until a node has reached this node's current applied index and can store changes. After a failed
// transfer, it also waits until replication to that node has made progress, because replication stalls while the
// leader's disk hangs.
func (l *Leader) awaitCaughtUp(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, transferAttempts*l.Election)
	defer cancel()
	index, applied := l.View().Index, uint64(0)
	var unable error
	for l.Raft.Leads() {
		h, ok := l.Peers.Poll(ctx, id)[id]
		if ok {
			applied, unable = h.Applied, l.canSucceed(h)
		}
		if h.Halted {
			return rpc.Refuse(rpc.CodeLagging, "node %s stopped applying entries and cannot lead", id)
		}
		if h.CannotStore == discovery.Stopping {
			return rpc.Refuse(rpc.CodeLagging, "node %s is stopping and cannot lead", id)
		}
		failed := l.transferFailed.Load()
		replicates := failed == nil || l.Followers.ReplicatedAfter(id, *failed)
		if applied >= index && unable == nil && replicates {
			break
		}
		if wake.After(ctx, 10*time.Millisecond) {
			continue
		}
		if applied >= index && unable != nil {
			return rpc.Refuse(rpc.CodeLagging, "node %s cannot store changes and can't lead now: %v", id, unable)
		}
		if applied >= index {
			return rpc.Refuse(rpc.CodeUnchanged, "leadership stays with %s: replication to node %s makes no progress",
				l.ID, id)
		}
		return rpc.Refuse(rpc.CodeLagging, "node %s is %d entries behind, does not catch up, and can't lead now",
			id, index-applied)
	}
	return nil
}

func (l *Leader) successor(ctx context.Context) (best discovery.Hello, err error) {
	voters := l.Raft.Servers().Without(l.ID).Voters()
	if len(voters) == 0 {
		return best, rpc.Refuse(rpc.CodeUnchanged, "node %s is the only voter", l.ID)
	}
	for _, h := range l.Peers.Poll(ctx, voters...) {
		if best.ID == "" || betterSuccessor(h, best) {
			best = h
		}
	}
	if best.ID == "" {
		return best, rpc.Refuse(rpc.CodeUnchanged, "no other voter answers")
	}
	return best, nil
}

// betterSuccessor prefers healthy nodes that are not draining, and among those the highest applied index.
func betterSuccessor(a, b discovery.Hello) bool {
	switch aStores, bStores := a.CanStore() == nil, b.CanStore() == nil; {
	case aStores != bStores:
		return aStores
	case a.Halted != b.Halted:
		return b.Halted
	case a.Unverified != b.Unverified:
		return b.Unverified
	case a.Full != b.Full:
		return b.Full
	case a.Draining != b.Draining:
		return b.Draining
	case a.Applied != b.Applied:
		return a.Applied > b.Applied
	}
	return a.ID < b.ID
}

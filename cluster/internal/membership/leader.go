package membership

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster/internal/discovery"
	"floe/cluster/internal/gossip"
	"floe/cluster/internal/health"
	"floe/cluster/internal/lifecycle"
	"floe/cluster/internal/raftnet"
	"floe/cluster/internal/rpc"
	"floe/fsm"
)

// Raft is what a Leader needs of its Raft instance. *raftnet.Raft implements it.
type Raft interface {
	Leads() bool
	Servers() raftnet.Servers
	Incarnation(id string) uint64
	LastIndex() uint64
	Reconfigure(context.Context, raft.ConfigurationChangeCommand, raft.ServerAddress) error
	OfferLeadership(ctx context.Context, id string) error
}

// Followers reports the state of replication. *raftnet.Gate implements it.
type Followers interface {
	Follows(id string) bool
	Lost(id string) bool
	ReplicatedAfter(id string, t time.Time) bool
}

// Peers locates and polls other nodes. *discovery.Service implements it.
type Peers interface {
	Poll(ctx context.Context, ids ...string) map[string]discovery.Hello
	AddressOf(id string) (string, bool)
	VoterAddresses() map[string]string
}

// Leader changes the membership while its Raft instance leads. Set the exported fields before the first use.
type Leader struct {
	lifecycle.Process
	Settings
	Cluster     string
	Raft        Raft
	Followers   Followers
	Peers       Peers
	Book        *discovery.Book
	Keys        *gossip.Ring
	Problems    *health.Problems
	CallAddress rpc.CallFunc
	View        func() *fsm.View
	Propose     func(ctx context.Context, op fsm.Op, from string) (fsm.Result, error)
	// Changing is a semaphore that allows one membership change at a time. It must have a capacity of 1.
	Changing chan struct{}
	// Halted, if set, reports whether the local state has stopped applying entries.
	Halted func() bool

	transferFailed atomic.Pointer[time.Time] // when an attempt to transfer leadership last failed
	removing       atomic.Pointer[string]    // the id of the node whose removal is in progress
	lastRemoval    atomic.Uint64             // the applied index just after the last removal
}

func (l *Leader) lock(ctx context.Context) error {
	select {
	case l.Changing <- struct{}{}:
		return nil
	case <-ctx.Done():
		return rpc.ErrNotLeader
	}
}

func (l *Leader) tryLock() bool {
	select {
	case l.Changing <- struct{}{}:
		return true
	default:
		return false
	}
}

func (l *Leader) unlock() { <-l.Changing }

// Maintain does one round of membership upkeep: it records the voters' incarnations, promotes joining nodes and raises
// the cluster version. It reports whether work is left.
func (l *Leader) Maintain(ctx context.Context, view *fsm.View) (more bool) {
	if view.Version < fsm.OldestPeer { // an older voter that is down will halt at this entry, and cannot diverge
		l.raiseTo(ctx, fsm.OldestPeer)
		return true
	}
	unfenced := l.fenceVoters(ctx)
	joiners := l.promoteJoiners(ctx, view)
	outdated := view.Version < fsm.ProgramVersion
	if outdated && view.ExpectedVoters == 0 { // a voter that is yet to join may run an older release
		l.raiseVersion(ctx, view)
	}
	return unfenced || joiners || outdated
}

// raftAddress returns the address to give a member in Raft's configuration.
func raftAddress(m fsm.Member) raft.ServerAddress { return raftnet.MemberAddress(m.ID, m.Incarnation) }

// fenceVoters adds the incarnation to each voter's Raft address that lacks one, so that a later node with the same id
// cannot act as that voter. Such addresses exist after an upgrade, and for the first node of a new or recovered
// cluster. It waits until the cluster has two nodes, and reports whether work is left.
func (l *Leader) fenceVoters(ctx context.Context) (more bool) {
	if !l.tryLock() {
		return true
	}
	defer l.unlock()
	servers := l.Raft.Servers()
	if len(servers) == 1 {
		return false
	}
	for _, id := range servers.Voters() {
		if l.Raft.Incarnation(id) != 0 {
			continue
		}
		member, known := l.View().Member(id)
		if !known {
			more = true
			continue
		}
		if err := l.Raft.Reconfigure(ctx, raft.AddVoter, raftAddress(member)); err != nil {
			return true
		}
		l.Log.Debug("incarnation recorded in the Raft configuration", "node", id, "incarnation", member.Incarnation)
	}
	return more
}

// promoteJoiners promotes the joining nodes that have caught up to voters. It reports whether any node was joining.
func (l *Leader) promoteJoiners(ctx context.Context, view *fsm.View) (joiners bool) {
	problem := ""
	defer func() { l.Problems.Set("promotion", problem) }()
	for _, s := range view.Servers {
		if member, known := view.Member(s.ID); s.Voter || !known || member.NonVoter {
			continue
		}
		if l.Followers.Lost(s.ID) { // a poll of it would only delay the others
			joiners = true
			continue
		}
		if dead := l.votersBlockingPromotion(); dead != nil && !l.MoveVotes {
			problem = fmt.Sprintf("new nodes are not promoted while the voters %s don't answer: "+
				"start them, or floe remove those that are permanently gone", strings.Join(dead, ", "))
			return true
		}
		if !l.tryLock() {
			return true // a node, perhaps this one, is being removed; the next round checks again
		}
		l.promote(ctx, s.ID)
		l.unlock()
		joiners = true
	}
	return joiners
}

// votersBlockingPromotion returns the unresponsive voters if there are so many that, after a promotion, the cluster
// would need the new voter for a quorum. Without this check, nodes that join and die one after another could destroy
// the quorum. A single dead voter never blocks a promotion, so that a replacement can join before it is removed.
func (l *Leader) votersBlockingPromotion() (dead []string) {
	voters := l.Raft.Servers().Voters()
	for _, id := range voters {
		if l.Followers.Lost(id) {
			dead = append(dead, id)
		}
	}
	if len(dead) < 2 || len(voters)-len(dead) > (len(voters)+1)/2 {
		return nil
	}
	slices.Sort(dead)
	return dead
}

// maxPromotionLag is how many entries a joining node may lack when it is promoted. Under load, its lag never reaches 0.
const maxPromotionLag = 64

// promote makes a joiner a voter if it has caught up and is still a member. The caller holds the lock.
func (l *Leader) promote(ctx context.Context, id string) {
	view := l.View()
	member, _ := view.Member(id)
	h := l.Peers.Poll(ctx, id)[id]
	caughtUp := h.Applied > 0 && h.Applied+maxPromotionLag >= view.Index && h.CanStore() == nil
	if !caughtUp || h.Unverified || h.Incarnation != member.Incarnation || h.Supports < view.Version {
		return
	}
	if servers := l.Raft.Servers(); servers.IsVoter(id) || !servers.Has(id) || !l.Raft.Leads() {
		return
	}
	if l.MoveVotes {
		// The demotion comes first, because the promotion makes the node ready, and the next voter may then be stopped.
		if ok := l.demoteOneDead(ctx); !ok {
			return
		}
	}
	if err := l.Raft.Reconfigure(ctx, raft.AddVoter, raftAddress(member)); err != nil {
		l.Log.Warn("node not promoted", "node", id, "error", err)
		return
	}
	l.Log.Info("node promoted to voter", "node", id)
}

// raiseVersion raises the cluster version to the newest that every voter and every reachable node supports.
func (l *Leader) raiseVersion(ctx context.Context, view *fsm.View) {
	for _, s := range view.Servers { // avoid polling every node when the outcome is already clear
		m, known := view.Member(s.ID)
		if follows := l.Followers.Follows(s.ID); s.Voter && !follows || follows && known && m.Supports <= view.Version {
			return
		}
	}
	hellos := l.Peers.Poll(ctx, raftnet.Applied(view).IDs()...)
	lowest := uint32(fsm.ProgramVersion)
	for _, s := range view.Servers {
		if h, ok := hellos[s.ID]; ok {
			lowest = min(lowest, h.Supports)
		} else if s.Voter {
			return
		}
	}
	if lowest > view.Version {
		l.raiseTo(ctx, lowest)
	}
}

func (l *Leader) raiseTo(ctx context.Context, version uint32) {
	if _, err := l.Propose(ctx, fsm.RaiseVersion{Version: version}, "node "+l.ID); err != nil {
		l.Log.Warn("cluster version not raised", "version", version, "error", err)
	}
}

package discovery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"floe/cluster/internal/lifecycle"
	"floe/cluster/internal/rpc"
	"floe/cluster/logstore"
)

// DuplicateIDError means that another member has this node's id. Users see it as a *cluster.DuplicateID, which
// documents the fields.
type DuplicateIDError struct {
	Address, Detail string
	Bound           bool
}

func (e *DuplicateIDError) Error() string { return "the id belongs to a member" + e.Detail }

func runningDuplicate(address string, bound bool) error {
	return &DuplicateIDError{Address: address, Detail: " which is running", Bound: bound}
}

// OtherClusterError means that the join list leads to another cluster. Users see it as a *cluster.OtherCluster.
type OtherClusterError struct{ Ours, Theirs, Address string }

func (e *OtherClusterError) Error() string { return e.Address + " belongs to cluster " + e.Theirs }

// CheckStart runs before a node with data starts Raft. It fails if another process has the node's id, if the join list
// leads to another cluster, or if the nodes that respond prove the data directory outdated.
func (s *Service) CheckStart(ctx context.Context) error {
	if m, known := s.State.View().Member(s.ID); known && m.Address("peer") != s.Address {
		if err := s.CheckDuplicateAt(ctx, m.Address("peer")); err != nil {
			return err
		}
	}
	if err := s.checkJoinList(ctx); err != nil {
		return err
	}
	s.tryVerify(ctx)
	select {
	case err := <-s.Life.Failed():
		return err
	default:
		return nil
	}
}

// checkJoinList fails if a node in the join list belongs to another cluster. That is only a warning if a node of this
// node's own cluster responds too, either from the join list or from the address book, or if the other cluster consists of
// voters that have started without their data.
func (s *Service) checkJoinList(ctx context.Context) error {
	var other *OtherClusterError
	ours, found := s.Life.Cluster(), false
	onlyEmptied := true
	brief, cancel := context.WithTimeout(ctx, s.PollTimeout) // a member does not wait for DNS
	defer cancel()
	for _, p := range s.Probe(brief, s.Join, nil) {
		switch {
		case p.Err != nil || p.Hello.Cluster == "" || lifecycle.RecoveredFrom(p.Hello.Cluster, ours):
		case s.isOlderDuplicate(p.Hello):
			return runningDuplicate(p.Address, true)
		case p.Hello.Cluster == ours:
			found = true
			s.refuseOlder(p.Hello)
		case s.isEmptiedVoter(p):
			if other == nil {
				other = &OtherClusterError{Ours: ours, Theirs: p.Hello.Cluster, Address: p.Address}
			}
		default:
			other = &OtherClusterError{Ours: ours, Theirs: p.Hello.Cluster, Address: p.Address}
			onlyEmptied = false
		}
	}
	if other == nil {
		return nil
	}

	found = found || onlyEmptied
	if !found && !lifecycle.RecoveredFrom(ours, other.Theirs) {
		known, _ := s.Book.All()
		hellos := Responses(s.Probe(ctx, known, nil))
		found = slices.ContainsFunc(hellos, func(h Hello) bool { return h.Cluster == ours })
	}
	if !found {
		return other
	}
	s.Log.Warn("a --join address belongs to another cluster and is ignored",
		"address", other.Address, "its_cluster", other.Theirs, "cluster", ours)
	return nil
}

// isEmptiedVoter reports whether a node of another cluster looks like a voter of this one that has bootstrapped on an empty
// directory: it is at a voter's address, and its cluster is too small to have replaced the majority, or has lost its own, as
// when the volumes return one by one. Such a cluster must not keep the intact voters from starting. A restored or recovered
// one does, because an operator has made it the successor.
func (s *Service) isEmptiedVoter(p Probe) bool {
	if p.Hello.Backup != "" || lifecycle.ClusterUUID(p.Hello.Cluster) == lifecycle.ClusterUUID(s.Life.Cluster()) {
		return false
	}

	voters := s.servers().Voters()
	addresses := s.distinct(s.Book.Of(voters))
	atVoter := slices.Contains(addresses, p.Address) || slices.Contains(addresses, p.Hello.Address)
	isMinority := len(p.Hello.Addresses) <= max(1, len(voters)/2)
	return atVoter && (isMinority || p.Hello.Leader == "")
}

// CheckIDUnused fails if one of the hellos comes from a member, or an older process, with this new node's id.
func (s *Service) CheckIDUnused(hellos []Hello) error {
	for _, h := range hellos {
		if h.ID == s.ID && (h.State == logstore.Member || s.startedEarlier(h) && !h.Idle()) {
			return runningDuplicate(h.Address, false)
		}
	}
	return nil
}

// IDInUse reports whether another process responds as the member with this node's id, at a known address or at one that
// another node gives for that id. It records nothing, so the storage may be closed.
func (s *Service) IDInUse(ctx context.Context) bool {
	leadsToMember := func(address string) bool {
		h, err := s.HelloAt(ctx, address, s.PollTimeout)
		if other := h.Addresses[s.ID]; err == nil && h.ID != s.ID && other != "" {
			h, err = s.HelloAt(ctx, other, s.PollTimeout)
		}
		return err == nil && h.ID == s.ID && h.Nonce != s.Nonce && h.Cluster == s.Life.Cluster() && !h.Idle()
	}
	known, _ := s.Book.All()
	found := rpc.Parallel(s.distinct(known, s.Join), func(target string) bool {
		addresses, _ := s.Resolve(ctx, target) // without an address, nothing responds
		return slices.ContainsFunc(addresses, leadsToMember)
	})
	return slices.Contains(found, true)
}

// checkDuplicates stops this process if an older process runs with the same id. It checks every other address that the
// hellos give for that id.
func (s *Service) checkDuplicates(ctx context.Context, hellos []Hello) {
	for _, h := range hellos {
		other := h.Addresses[s.ID]
		if h.ID == s.ID {
			other = h.Address
		}
		if other == "" || other == s.Address || h.Cluster != s.Life.Cluster() {
			continue
		}
		if err := s.CheckDuplicateAt(ctx, other); err != nil {
			s.Life.Fail(err)
			return
		}
	}
}

// CheckDuplicateAt fails if an older process with this node's id and incarnation responds at address.
func (s *Service) CheckDuplicateAt(ctx context.Context, address string) error {
	reply, err := s.HelloAt(ctx, address, s.PollTimeout)
	if err != nil {
		return nil
	}
	s.checkReplaced(reply)
	if s.isOlderDuplicate(reply) {
		return runningDuplicate(address, true)
	}
	return nil
}

// isOlderDuplicate reports whether the sender of h has the same id and incarnation as this process, and started
// earlier. checkReplaced handles a sender with a different incarnation.
func (s *Service) isOlderDuplicate(h Hello) bool {
	same := h.ID == s.ID && h.Cluster == s.Life.Cluster() && h.Incarnation == s.Life.Incarnation()
	return same && h.Nonce != s.Nonce && !h.Idle() && s.startedEarlier(h)
}

func (s *Service) startedEarlier(h Hello) bool {
	ours := time.Since(s.Started).Milliseconds()
	return h.Uptime > ours || h.Uptime == ours && h.Nonce < s.Nonce
}

// newestIncarnation returns the newest incarnation of a node that the cluster is known to have admitted, or 0. No older
// incarnation can still be a member, because a leader admits a new one only after the old one's removal is committed.
func (s *Service) newestIncarnation(id string) uint64 {
	member, _ := s.State.View().Member(id)
	if r := s.Raft(); r != nil {
		return max(member.Incarnation, r.Incarnation(id))
	}
	return member.Incarnation
}

// ErrReplaced means that the cluster has admitted a newer incarnation with this node's id.
var ErrReplaced = errors.New("was replaced")

// checkReplaced stops this process if a hello shows that the cluster has admitted a newer incarnation with its id. A
// node that has left or was removed is not stopped, unless it is trying to rejoin.
func (s *Service) checkReplaced(from Hello) {
	id := s.Life.Identity()
	state, incarnation := lifecycle.StateOf(id), lifecycle.IncarnationOf(id)
	active := state.RunsRaft() || state.Idle() && s.Life.MayRejoin()
	if !active || from.Cluster != id.ClusterID || from.Admitted <= incarnation {
		return
	}
	s.Life.Fail(fmt.Errorf("node %q, data directory %s: %w: this is incarnation %d, and node %s knows that "+
		"the cluster has since admitted incarnation %d under that id; start the node with its newer data directory, "+
		"or if that is lost, run `floe remove %[1]s` on another node and join again",
		s.ID, s.Dir, ErrReplaced, incarnation, from.ID, from.Admitted))
}

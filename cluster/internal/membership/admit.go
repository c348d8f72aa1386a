package membership

import (
	"cmp"
	"context"
	"crypto/hmac"
	"errors"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/hashicorp/raft"

	"floe/cluster/internal/gossip"
	"floe/cluster/internal/lifecycle"
	"floe/cluster/internal/raftnet"
	"floe/cluster/internal/rpc"
	"floe/fsm"
)

var errLateJoin = rpc.Refuse(rpc.CodeNoQuorum, "the cluster has changed since the join was requested")

// predatesRemoval reports whether this leader has removed a node since r was sent.
func (l *Leader) predatesRemoval(r JoinRequest) bool {
	return r.Applied != 0 && r.Applied < l.lastRemoval.Load()
}

// admit accepts or refuses a join request.
func (l *Leader) admit(ctx context.Context, r JoinRequest) (JoinReply, error) {
	view := l.View()
	if err := l.checkVersion(view, r); err != nil {
		return JoinReply{}, err
	}
	if !l.needsToken(r) {
		r.Token = "" // neither checked nor spent: the node's settings may still have one from an earlier cluster
	}
	if r.Replace && r.Incarnation == 0 && l.Raft.Servers().Has(r.ID) {
		if err := l.removePredecessor(ctx, r); err != nil {
			return JoinReply{}, err
		}
		view = l.View()
	}
	if r.Incarnation != 0 {
		// Without the lock, two nodes could join with the same id at once, and the second would replace the first.
		if err := l.lock(ctx); err != nil {
			return JoinReply{}, err
		}
		defer l.unlock()
		view = l.View()
	}
	member, known := view.Member(r.ID)
	repeated := known && member.Incarnation == r.Incarnation
	if l.Raft.Servers().Has(r.ID) {
		if repeated {
			return l.acceptance(r.Incarnation), nil
		}
		address, _ := l.Peers.AddressOf(r.ID)
		holder, responds := l.Peers.Poll(ctx, r.ID)[r.ID]
		return JoinReply{}, rpc.RefuseDuplicate(r.ID, address, responds && holder.Nonce != r.Nonce)
	}
	// If the old member's removal were rolled back, the new node would be a voter without any data.
	if raftnet.Applied(view).Has(r.ID) {
		return JoinReply{}, rpc.Refuse(rpc.CodeNoQuorum, "the removal of node %s is not committed yet", r.ID)
	}
	if err := l.checkKeys(r); err != nil {
		l.Log.Warn("node refused: it shares no gossip key with this one",
			"node", r.ID, "address", r.Address, "reason", err)
		return JoinReply{}, err
	}
	if !repeated { // an earlier attempt has already spent the token
		if err := l.checkToken(r); err != nil {
			return JoinReply{}, err
		}
	}
	if r.Incarnation == 0 {
		if err := l.keepNewerAccess(ctx, r); err != nil {
			return JoinReply{}, err
		}
		return l.acceptance(lifecycle.NewIncarnation(l.Raft.LastIndex())), nil
	}
	if known && member.Incarnation > r.Incarnation {
		return JoinReply{}, rpc.Refuse(rpc.CodeDuplicate, "a newer incarnation of node %s is known", r.ID)
	}
	if l.predatesRemoval(r) {
		return JoinReply{}, errLateJoin
	}
	if err := l.add(ctx, r); err != nil {
		return JoinReply{}, err
	}
	return l.acceptance(r.Incarnation), nil
}

func (l *Leader) acceptance(incarnation uint64) JoinReply {
	return JoinReply{l.Cluster, l.View().Version, incarnation, l.ID, l.Peers.VoterAddresses()}
}

// add records a node in the state, spending its token in the same command, and then adds it to Raft as a non-voter.
func (l *Leader) add(ctx context.Context, r JoinRequest) error {
	member := fsm.Member{
		ID: r.ID, Incarnation: r.Incarnation, Addresses: map[string][]string{"peer": {r.Address}},
		Program: r.Program, Supports: r.Supports, NonVoter: r.NonVoter,
	}
	l.Book.Heard(r.ID, r.Address)
	from := r.origin(l.View()) // must run before the proposal below deletes the token
	var op fsm.Op = fsm.SetMember{Member: member}
	if old, known := l.View().Member(r.ID); r.Token != "" && (!known || old.Incarnation != r.Incarnation) {
		op = fsm.Batch{Ops: []fsm.Op{fsm.SpendToken{Hash: fsm.HashToken(r.Token), Now: time.Now().UnixNano()}, op}}
	}
	_, err := l.Propose(ctx, op, from)
	if refusal, ok := errors.AsType[*fsm.Refusal](err); ok && refusal.Kind == fsm.ErrNoToken {
		return rpc.Refuse(rpc.CodeToken, "%v", err)
	}
	if err != nil {
		return err
	}
	if err := l.Raft.Reconfigure(ctx, raft.AddNonvoter, raftAddress(member)); err != nil {
		return err
	}
	l.Log.Info("node added", "node", r.ID, "address", r.Address, "incarnation", r.Incarnation, "from", from)
	return nil
}

// removePredecessor removes the old member that has the joining node's id, for a node that lost its data and rejoins.
// The joining node must first pass the usual checks of its gossip keys and its token.
func (l *Leader) removePredecessor(ctx context.Context, r JoinRequest) error {
	if err := cmp.Or(l.checkKeys(r), l.checkToken(r)); err != nil {
		return err
	}
	if l.predatesRemoval(r) {
		return errLateJoin
	}
	_, err := l.remove(ctx, RemoveRequest{ID: r.ID, From: r.origin(l.View()) + ", which lost its data", replace: true})
	return err
}

// origin describes a join for the change history: the node's address, id and token, and the user who requested it. The
// user's name comes unverified from a non-member, so it goes last, and is omitted unless it is short and printable.
func (r JoinRequest) origin(view *fsm.View) string {
	const maxRequesterBytes = 200
	from := "peer " + r.Address + " node:" + r.ID
	if t, known := view.Token(r.Token); r.Token != "" && known {
		from += " token:" + t.Name
	}
	unprintable := strings.ContainsFunc(r.From, func(c rune) bool { return !unicode.IsPrint(c) })
	if r.From != "" && len(r.From) <= maxRequesterBytes && !unprintable {
		from += ", asked by " + r.From
	}
	return from
}

func (l *Leader) checkVersion(view *fsm.View, r JoinRequest) error {
	if need := max(view.Version, fsm.OldestPeer); r.Supports < need {
		return rpc.Refuse(rpc.CodeVersion, "the cluster is at version %d, node %s supports only %d; upgrade floe",
			need, r.ID, r.Supports)
	}
	return nil
}

// needsToken reports whether a node must present a join token. The nodes that bootstrap or are restored together need none.
func (l *Leader) needsToken(r JoinRequest) bool {
	view := l.View()
	protected := view.TakesTokens() && (l.JoinByToken || view.HasRights())
	unused := view.UserChanges == 0 && !view.HasRights()
	bootstrapping := len(view.Servers) < l.BootstrapExpect && (view.ExpectedVoters > 0 || unused)
	return protected && !bootstrapping && !view.Restoration.Admits(r.restoreKey())
}

// checkToken checks the join token, or that none is needed. It does not spend the token.
func (l *Leader) checkToken(r JoinRequest) error {
	view := l.View()
	if r.Token == "" {
		if !l.needsToken(r) {
			return nil
		}
		return rpc.Refuse(rpc.CodeToken, "cluster %s requires a join token: "+
			"create one there with `floe token join`, and pass it with --join-token", l.Cluster)
	}
	switch t, known := view.Token(r.Token); {
	case !known || !t.Joins():
		return rpc.Refuse(rpc.CodeToken, "cluster %s does not know this join token; "+
			"a token is valid once, for one node, in the cluster that issued it", l.Cluster)
	case t.Ended(time.Now()):
		return rpc.Refuse(rpc.CodeToken, "the join token %s expired %s",
			t.Name, time.Unix(0, t.Ends).UTC().Format(time.RFC3339))
	}
	return nil
}

// checkKeys refuses a node that shares no gossip key with this one, because no member could decrypt its gossip. One
// shared key is enough, so that nodes can join during a key rotation.
func (l *Leader) checkKeys(r JoinRequest) error {
	ours := l.Keys.Proofs(r.claim())
	var theirs []string
	for _, p := range r.Keys {
		if slices.ContainsFunc(ours, func(o gossip.KeyProof) bool { return hmac.Equal(o.MAC, p.MAC) }) {
			return nil
		}
		theirs = append(theirs, p.ID)
	}
	const useKey = "start it with --gossip-key-file and the key that the members have"
	switch {
	case len(ours) == 0 && len(theirs) == 0:
		return nil
	case len(ours) == 0:
		return rpc.Refuse(rpc.CodeKeys, "gossip of cluster %s is not encrypted, and node %s has a gossip key; "+
			"start it without --gossip-key-file", l.Cluster, r.ID)
	case len(theirs) == 0:
		return rpc.Refuse(rpc.CodeKeys, "cluster %s encrypts its gossip, and node %s has no gossip key; %s",
			l.Cluster, r.ID, useKey)
	}
	return rpc.Refuse(rpc.CodeKeys, "node %s has none of the gossip keys of cluster %s, only %s; "+
		"%s: floe keys list shows theirs", r.ID, l.Cluster, strings.Join(theirs, ", "), useKey)
}

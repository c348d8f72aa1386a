package cluster

import (
	"context"
	"crypto/hmac"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"floe/cluster/internal/gossip"
	"floe/cluster/logstore"
)

// KeyID names a secret without telling it.
func KeyID(key []byte) string { return gossip.KeyID(key) }

// KeyUse is one secret of the gossip, as the nodes of the cluster have it.
type KeyUse struct {
	// ID names it.
	ID string
	// Nodes have it, Senders send with it, both sorted.
	Nodes, Senders []string
}

// claim is what a joining node signs with its secrets. The proof is good for this
// node at this address alone, so who hears it enters nowhere with it.
func (r joinRequest) claim() string {
	return fmt.Sprintf("floe join %s %s %q %d", r.ID, r.Nonce, r.Address, r.Incarnation)
}

// checkKeys refuses a node that shares no secret of the gossip with this one:
// as a member nobody would hear it. One is enough, so that nodes enter while
// the secrets are changed.
func (n *Node) checkKeys(r joinRequest) error {
	ours := n.ring.Proofs(r.claim())
	var theirs []string
	for _, p := range r.Keys {
		if slices.ContainsFunc(ours, func(o gossip.KeyProof) bool { return hmac.Equal(o.MAC, p.MAC) }) {
			return nil
		}
		theirs = append(theirs, p.ID)
	}
	switch {
	case len(ours) == 0 && len(theirs) == 0:
		return nil
	case len(ours) == 0:
		return refused(CodeKeys, "gossip of cluster %s is not encrypted, and node %s has a gossip key; start it without --gossip-key-file", n.clusterID(), r.ID)
	case len(theirs) == 0:
		return refused(CodeKeys, "cluster %s encrypts its gossip, and node %s has no gossip key; start it with --gossip-key-file and the key that the members have", n.clusterID(), r.ID)
	}
	return refused(CodeKeys, "node %s has none of the gossip keys of cluster %s, but %s; start it with --gossip-key-file and the key that the members have: floe keys list shows theirs",
		r.ID, n.clusterID(), strings.Join(theirs, ", "))
}

// ownKeys adds to a refusal by checkKeys what the flag can't mend here.
func (n *Node) ownKeys(err error) error {
	if _, stored := logstore.ReadKeys(n.cfg.DataDir); codeOf(err) != CodeKeys || stored != nil {
		return err
	}
	return refused(CodeKeys, "%v. The keys in gossip-keys.json of %s override the flag: remove that file first", err, n.cfg.DataDir)
}

type keyReply struct {
	IDs []string `json:"ids"` // the first is sent with
}

// obeyKeys answers a gossip.KeyOrder of another node, or of this one.
func (n *Node) obeyKeys(_ context.Context, from string, o gossip.KeyOrder) (keyReply, error) {
	if o.Do != "list" {
		switch err := n.ring.Change(o); {
		case errors.As(err, new(gossip.RefusedError)):
			return keyReply{}, refused(CodeKeys, "%v", err)
		case errors.As(err, new(gossip.InvalidKeyError)):
			return keyReply{}, refused(codeInvalid, "%v", err)
		case err != nil:
			return keyReply{}, err
		}
		n.log.Info("gossip keys changed", "by", from, "what", o.Do, "key", o.Subject())
	}
	return keyReply{IDs: n.ring.IDs()}, nil
}

// Keys asks all nodes which secrets of the gossip they have, sorted by id.
// silent are those that did not answer.
func (n *Node) Keys(ctx context.Context) (all []KeyUse, silent []string) {
	by := map[string]*KeyUse{}
	replies, failed := n.orderAll(ctx, gossip.KeyOrder{Do: "list"})
	for _, node := range serverNames(n.View()) {
		reply, ok := replies[node]
		if !ok {
			continue
		}
		for i, id := range reply.IDs {
			if by[id] == nil {
				by[id] = &KeyUse{ID: id}
			}
			by[id].Nodes = append(by[id].Nodes, node)
			if i == 0 {
				by[id].Senders = append(by[id].Senders, node)
			}
		}
	}
	for _, use := range by {
		all = append(all, *use)
	}
	slices.SortFunc(all, func(a, b KeyUse) int { return strings.Compare(a.ID, b.ID) })
	return all, slices.Sorted(maps.Keys(failed))
}

// AddKey gives all nodes a further secret of the gossip, which they take from
// others and do not send with yet. UseKey has them send with it, once all have
// it; RemoveKey takes one away that no node sends with. All nodes have to
// answer; where one does not, or refuses, nothing may be changed, or a part of the
// nodes, and the same call again does the rest.
func (n *Node) AddKey(ctx context.Context, key []byte) error {
	return n.changeAll(ctx, gossip.KeyOrder{Do: "add", Key: key}, nil)
}

// UseKey: see AddKey.
func (n *Node) UseKey(ctx context.Context, id string) error {
	return n.changeAll(ctx, gossip.KeyOrder{Do: "use", ID: id}, func(node string, ids []string) error {
		if !slices.Contains(ids, id) {
			return refused(CodeKeys, "node %s does not have the key %s; add it first", node, id)
		}
		return nil
	})
}

// RemoveKey: see AddKey.
func (n *Node) RemoveKey(ctx context.Context, id string) error {
	known := false
	err := n.changeAll(ctx, gossip.KeyOrder{Do: "remove", ID: id}, func(node string, ids []string) error {
		known = known || slices.Contains(ids, id)
		if len(ids) > 0 && ids[0] == id {
			return refused(CodeKeys, "node %s encrypts with %s; switch all nodes to another key first", node, id)
		}
		return nil
	})
	if err == nil && !known {
		return refused(CodeKeys, "no node has the key %s", id)
	}
	return err
}

// changeAll looks whether all nodes answer and may, and then has them change.
func (n *Node) changeAll(ctx context.Context, o gossip.KeyOrder, may func(node string, ids []string) error) error {
	replies, failed := n.orderAll(ctx, gossip.KeyOrder{Do: "list"})
	for node, err := range failed {
		return refused(CodeKeys, "node %s does not answer, and all nodes must: start it, or remove it from the cluster; nothing was changed: %v", node, err)
	}
	for _, node := range serverNames(n.View()) {
		if reply, ok := replies[node]; ok && may != nil {
			if err := may(node, reply.IDs); err != nil {
				return err
			}
		}
	}
	_, failed = n.orderAll(ctx, o)
	for node, err := range failed {
		return fmt.Errorf("node %s: %w; repeat the command, since some nodes may have missed it", node, err)
	}
	return nil
}

// orderAll gives an order to all nodes of the group at once.
func (n *Node) orderAll(ctx context.Context, o gossip.KeyOrder) (map[string]keyReply, map[string]error) {
	return gather(ctx, DefaultTimeout, serverNames(n.View()), func(ctx context.Context, node string) (keyReply, error) {
		return askNode[keyReply](ctx, n, node, "cluster.keys", o)
	})
}

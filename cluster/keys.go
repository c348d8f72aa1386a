package cluster

import (
	"context"
	"maps"
	"slices"
	"strings"

	"floe/cluster/internal/gossip"
)

// KeyID returns an identifier for a gossip key that does not reveal the key.
func KeyID(key []byte) string { return gossip.KeyID(key) }

// KeyUse describes how the nodes of a cluster use one gossip key.
type KeyUse struct {
	// ID is the key's [KeyID].
	ID string
	// Nodes have the key, and Senders encrypt with it. Both are sorted.
	Nodes, Senders []string
}

// Keys returns the gossip keys of all nodes, sorted by id, and the nodes that did not respond.
func (n *Node) Keys(ctx context.Context) (all []KeyUse, silent []string) {
	uses := map[string]KeyUse{}
	lists, failed := n.keys.List(ctx)
	for _, node := range slices.Sorted(maps.Keys(lists)) {
		for i, id := range lists[node].IDs {
			use := uses[id]
			use.ID, use.Nodes = id, append(use.Nodes, node)
			if i == 0 {
				use.Senders = append(use.Senders, node)
			}
			uses[id] = use
		}
	}
	byID := func(a, b KeyUse) int { return strings.Compare(a.ID, b.ID) }
	return slices.SortedFunc(maps.Values(uses), byID), slices.Sorted(maps.Keys(failed))
}

// AddKey gives all nodes another gossip key, with which they decrypt but do not yet encrypt. All nodes must respond.
// After an error only some nodes may have changed, and repeating the call completes the change.
func (n *Node) AddKey(ctx context.Context, key []byte) error {
	return publicError(n.keys.Add(ctx, key))
}

// UseKey makes all nodes encrypt with a key that all of them have. Errors are as for [Node.AddKey].
func (n *Node) UseKey(ctx context.Context, id string) error { return publicError(n.keys.Use(ctx, id)) }

// RemoveKey deletes a key that no node encrypts with. Errors are as for [Node.AddKey].
func (n *Node) RemoveKey(ctx context.Context, id string) error {
	return publicError(n.keys.Remove(ctx, id))
}

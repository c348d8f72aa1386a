package gossip

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/internal/rpc"
)

// KeyList holds the ids of a node's keys, with the primary key first.
type KeyList struct {
	IDs []string `json:"ids"`
}

// Rotation changes the gossip keys on all nodes of a cluster.
type Rotation struct {
	Ring  *Ring
	Log   hclog.Logger
	Call  rpc.CallFunc
	Nodes func() []string // returns the ids of all members, including this node
}

// Serve applies a KeyOrder to this node's ring.
func (r *Rotation) Serve(_ context.Context, from string, o KeyOrder) (KeyList, error) {
	if o.Do != "list" {
		switch err := r.Ring.Change(o); {
		case errors.As(err, new(RefusedError)):
			return KeyList{}, rpc.Refuse(rpc.CodeKeys, "%v", err)
		case errors.As(err, new(InvalidKeyError)):
			return KeyList{}, rpc.Refuse(rpc.CodeInvalid, "%v", err)
		case err != nil:
			return KeyList{}, err
		}
		r.Log.Info("gossip keys changed", "by", from, "what", o.Do, "key", o.Subject())
	}
	return KeyList{r.Ring.IDs()}, nil
}

// List returns each node's keys, or why it did not respond.
func (r *Rotation) List(ctx context.Context) (map[string]KeyList, map[string]error) {
	return r.broadcast(ctx, KeyOrder{Do: "list"})
}

// Add installs a key on all nodes.
func (r *Rotation) Add(ctx context.Context, key []byte) error {
	return r.change(ctx, KeyOrder{Do: "add", Key: key}, func(string, []string) error { return nil })
}

// Use makes a key that all nodes have their primary key.
func (r *Rotation) Use(ctx context.Context, id string) error {
	return r.change(ctx, KeyOrder{Do: "use", ID: id}, func(node string, ids []string) error {
		if !slices.Contains(ids, id) {
			return rpc.Refuse(rpc.CodeKeys, "node %s does not have the key %s; add it first", node, id)
		}
		return nil
	})
}

// Remove deletes a key that is no node's primary key.
func (r *Rotation) Remove(ctx context.Context, id string) error {
	known := false
	err := r.change(ctx, KeyOrder{Do: "remove", ID: id}, func(node string, ids []string) error {
		known = known || slices.Contains(ids, id)
		if len(ids) > 0 && ids[0] == id {
			return rpc.Refuse(rpc.CodeKeys, "node %s encrypts with %s; switch all nodes to another key first", node, id)
		}
		return nil
	})
	if err == nil && !known {
		return rpc.Refuse(rpc.CodeKeys, "no node has the key %s", id)
	}
	return err
}

// change sends o to all nodes, provided that all of them respond and their keys pass check.
func (r *Rotation) change(ctx context.Context, o KeyOrder, check func(node string, ids []string) error) error {
	lists, failed := r.List(ctx)
	for node, err := range failed {
		return rpc.Refuse(rpc.CodeKeys, "node %s does not answer, and all nodes must: start it, or remove it from the "+
			"cluster; nothing was changed: %v", node, err)
	}
	for _, node := range slices.Sorted(maps.Keys(lists)) {
		if err := check(node, lists[node].IDs); err != nil {
			return err
		}
	}
	_, failed = r.broadcast(ctx, o)
	for node, err := range failed {
		return fmt.Errorf("node %s: %w; repeat the command, since some nodes may have missed it", node, err)
	}
	return nil
}

func (r *Rotation) broadcast(ctx context.Context, o KeyOrder) (map[string]KeyList, map[string]error) {
	return rpc.Gather(ctx, rpc.Timeout, r.Nodes(), func(ctx context.Context, node string) (KeyList, error) {
		return rpc.Invoke[KeyList](ctx, r.Call, node, "cluster.keys", o)
	})
}

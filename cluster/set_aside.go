package cluster

import (
	"context"
	"errors"
	"time"

	"floe/cluster/internal/discovery"
	"floe/cluster/internal/recovery"
	"floe/cluster/logstore"
)

// ErrReplaced is wrapped by the error of [Node.Run] if the cluster has admitted a later node with this node's id.
var ErrReplaced = discovery.ErrReplaced

// IDInUse reports whether another process responds as the member with this node's id. It works after Run has returned,
// while the Network's Caller is open.
func (n *Node) IDInUse(ctx context.Context) bool { return n.peers.IDInUse(ctx) }

// SetStateAside makes dir the directory of a new node with the same id, after [Node.Run] has failed with *[OlderData] or
// [ErrReplaced]. It returns the subdirectory that has the old state. Queued events stay where they are.
func SetStateAside(dir string) (saved string, err error) {
	lock, err := logstore.Lock(dir)
	if err != nil {
		return "", err
	}
	saved, err = recovery.Reset(dir, time.Now())
	return saved, errors.Join(err, lock.Release())
}

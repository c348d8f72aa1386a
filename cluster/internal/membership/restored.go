package membership

import (
	"context"
	"errors"

	"floe/cluster/internal/advice"
	"floe/cluster/internal/rpc"
	"floe/fsm"
)

// Bring sets what this node's restore has kept. Its requests carry that until it is in a cluster.
func (j *Joiner) Bring(kept *fsm.KeepAccess) { j.restored.Store(kept) }

// Kept returns the value of discovery.Hello.Kept.
func (j *Joiner) Kept() fsm.Recency {
	if kept := j.restored.Load(); kept != nil {
		return kept.Restoration.Kept
	}
	return fsm.Recency{}
}

// restoreKey returns the key of the backup that the node has restored, or "".
func (r JoinRequest) restoreKey() string {
	if r.Restored == nil {
		return ""
	}
	return r.Restored.Restoration.Key
}

// keepNewerAccess takes the tokens and grants of a node that has restored the same backup over a newer state. It must
// precede the acceptance, at which that node deletes its own.
func (l *Leader) keepNewerAccess(ctx context.Context, r JoinRequest) error {
	ours := l.View().Restoration
	sameBackup := ours.Key != "" && ours.Key == r.restoreKey()
	if !sameBackup || !r.Restored.Restoration.Kept.After(ours.Kept) {
		return nil
	}
	_, err := l.Propose(ctx, *r.Restored, r.origin(l.View()))
	if refusal, refused := errors.AsType[*fsm.Refusal](err); refused {
		return rpc.Refuse(rpc.CodeInvalid, "%s; to use the node's, stop the cluster and node %s, move the other nodes' "+
			"directories aside, restore into new ones, and start all nodes; "+
			"to join without them, stop node %[2]s, %s, and start it %s", refusal.Detail, r.ID, advice.MoveAside, advice.WithJoin)
	}
	return err
}

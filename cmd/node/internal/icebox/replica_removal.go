package icebox

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"floe/cluster"
	"floe/cluster/wake"
	"floe/cmd/node/internal/server"
	"floe/cmd/node/internal/server/peercall"
)

// listMethod is the peer call that returns a replica's list.
var listMethod = peercall.Method[peercall.None, replicaList]{
	Name: "icestorm.replicas", Timeout: time.Second,
}

// listPeriod is how often the leader compares the lists while its own drops a member.
const listPeriod = 500 * time.Millisecond

// replicaRemover removes the replicas that the others no longer list; see unlisted.
type replicaRemover struct {
	server.Parts

	mu   sync.Mutex
	list *replicaList // outlasts the node, because a service that starts again does not read its file again
}

// attach makes a node, which must not run yet, report its list.
func (r *replicaRemover) attach(node server.Parts, list *replicaList) {
	r.Parts, r.list = node, list
	if list.Stored == nil {
		list.Stored = incarnations(r.Cluster.View())
		list.seen = map[string]bool{}
	}
	r.Cluster.HandleOpen(relistedMethod, r.serveRelisted)
	listMethod.Serve(r.Cluster, func(context.Context, peercall.None) replicaList { return r.ownList() })
}

func (r *replicaRemover) ownList() replicaList {
	r.mu.Lock()
	defer r.mu.Unlock()
	return *r.list
}

func (r *replicaRemover) dropsAMember() bool {
	return slices.ContainsFunc(r.Cluster.View().Members, r.ownList().drops)
}

// run removes unlisted replicas whenever this node leads, until ctx is done.
func (r *replicaRemover) run(ctx context.Context) {
	r.recordFound(ctx)
	for ctx.Err() == nil {
		changed := r.Cluster.Changed()
		r.recordMembers()
		if !r.dropsAMember() {
			wake.On(ctx, changed)
		} else if wake.After(ctx, listPeriod) && r.Cluster.LeaderID() == r.Cluster.ID() {
			r.removeUnlisted(ctx)
		}
	}
}

// recordFound waits until the node has caught up, and sets replicaList.Found.
func (r *replicaRemover) recordFound(ctx context.Context) {
	for r.ownList().Found == nil && ctx.Err() == nil {
		if err := r.Cluster.AwaitCurrent(ctx); err != nil {
			continue // it has waited in vain
		}
		r.mu.Lock()
		r.list.Found = incarnations(r.Cluster.View())
		r.mu.Unlock()
	}
}

// removeUnlisted compares the lists once.
func (r *replicaRemover) removeUnlisted(ctx context.Context) {
	if !r.dropsAMember() || r.Cluster.LeaderID() == "" {
		return
	}
	view, err := r.Cluster.Read(ctx)
	if err != nil {
		return
	}
	var replicas []string
	for _, m := range view.Members {
		if server.IsReplica(m) {
			replicas = append(replicas, m.ID)
		}
	}
	lists, failed := listMethod.Gather(ctx, r.Cluster, replicas, peercall.None{})
	for _, m := range unlisted(view.Members, lists) {
		now, _ := r.Cluster.View().Member(m.ID)
		runsWithoutList := errors.Is(failed[m.ID], &cluster.Refused{Code: cluster.CodeUnknownMethod})
		if runsWithoutList || !now.Equal(m) {
			continue
		}
		_, err := r.Cluster.Remove(ctx, m.ID, false, "node "+r.Cluster.ID()+", as no replica lists "+m.ID)
		if err == nil {
			r.Log.Warn("removed a replica that is no longer listed", "node", m.ID)
			r.NoteRemoval(ctx, m.ID)
		} else if !errors.Is(err, &cluster.Refused{Code: cluster.CodeUnknownNode}) { // another replica was first
			r.Log.Warn("cannot remove a replica that is no longer listed", "node", m.ID, "error", err)
		}
	}
}

package icebox

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"floe/cluster/logstore"
	"floe/cluster/wake"
)

// A former member joins again if the leader has read a list with it after its removal. That undoes a shorter list, but
// not an operator's floe remove.

const (
	// relistedMethod is the peer call by which a former member asks.
	relistedMethod = "icestorm.relisted"
	// returnTimeout limits one question, and the join after it.
	returnTimeout = 5 * time.Second
)

// formerReplica is the request of relistedMethod.
type formerReplica struct {
	Cluster string   `json:"cluster"`
	ID      string   `json:"id"`
	Names   []string `json:"names"`
}

// recordMembers adds the current members to those that this process has seen.
func (r *replicaRemover) recordMembers() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, m := range r.Cluster.View().Members {
		r.list.seen[m.ID] = true
	}
}

func (r *replicaRemover) serveRelisted(_ context.Context, _ string, body []byte) ([]byte, error) {
	var former formerReplica
	if err := json.Unmarshal(body, &former); err != nil {
		return nil, err
	}
	leads := r.Cluster.LeaderID() == r.Cluster.ID() && former.Cluster == r.Cluster.Identity().ClusterID
	r.mu.Lock()
	defer r.mu.Unlock()
	listed := slices.ContainsFunc(former.Names, func(name string) bool { return slices.Contains(r.list.Names, name) })
	return json.Marshal(leads && listed && !r.list.seen[former.ID])
}

// returnWhenListed makes this replica join again once it is listed again, until ctx is done.
func (r *replicaRemover) returnWhenListed(ctx context.Context, names []string) {
	for wake.After(ctx, listPeriod) {
		changed := r.Standing.Changed()
		id := r.Cluster.Identity()
		if id.State != logstore.Removed && id.State != logstore.Left {
			wake.On(ctx, changed)
			continue
		}
		question, _ := json.Marshal(formerReplica{id.ClusterID, id.NodeID, names}) // cannot fail for strings
		for _, address := range r.Cluster.View().VoterAddresses() {
			if r.Stopping() || r.returnThrough(ctx, address, question) {
				break
			}
		}
	}
}

// returnThrough joins the node at address if it is a leader that lists this replica again, and reports whether it is.
func (r *replicaRemover) returnThrough(ctx context.Context, address string, question []byte) (listed bool) {
	ctx, cancel := context.WithTimeout(ctx, returnTimeout)
	defer cancel()
	reply, err := r.Cluster.Ask(ctx, address, relistedMethod, question)
	if err != nil || json.Unmarshal(reply, &listed) != nil || !listed {
		return false
	}
	if err := r.Cluster.Join(ctx, address, "the list of replicas"); err != nil {
		r.Log.Warn("this replica is listed again, but cannot join yet", "error", err)
		<-ctx.Done() // which limits these warnings
	}
	return true
}

package federation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"floe/fsm"
)

// A sender that cannot reach its receiving node does not know whether that node has died or the path to it is cut. The
// other nodes of the receiving cluster do.
const nodeMethod = methodPrefix + "node"

// runningFor is how long a report that a node runs stands in for failed requests. When thousands of links ask at once,
// some requests are refused, and one link that gives up the node would move them all.
const runningFor = 10 * time.Second

// nodeRequest selects a member by an address at which it receives events.
type nodeRequest struct {
	ClusterID string `json:"cluster_id"`
	Address   string `json:"address"`
	// Node is the member's id, in a request that another member passes on to it.
	Node string `json:"node,omitempty"`
	// Run, if set, asks instead whether the member is that process.
	Run string `json:"run,omitempty"`
}

// Receives reports whether a running member of a cluster still receives events at an address (host:port). known is
// false if no node can tell.
func (f *Federation) Receives(ctx context.Context, clusterID, address string) (receives, known bool) {
	peer, _ := clusterByID(f.config.Cluster.View(), clusterID)
	r, err := f.callCluster(ctx, peer, nodeMethod, nodeRequest{ClusterID: clusterID, Address: address})
	receives, known = r.Found, err == nil
	f.update(clusterID, func(r *remote) {
		switch {
		case receives:
			r.running, r.runningAt = address, time.Now()
		case known:
			r.running = ""
		case r.running == address && time.Since(r.runningAt) < runningFor:
			receives, known = true, true
		}
	})
	return receives, known
}

// serveNode fails if this node cannot tell, so that the sender tries another.
func (f *Federation) serveNode(ctx context.Context, _ string, body []byte) ([]byte, error) {
	var q nodeRequest
	err := json.Unmarshal(body, &q)
	if err != nil {
		return nil, fmt.Errorf("decode federation request: %w", err)
	}
	r := response{hello: f.hello()}
	if q.ClusterID == r.ClusterID {
		if r.Found, err = f.receives(ctx, q); err != nil {
			return nil, err
		}
	}
	return json.Marshal(r)
}

func (f *Federation) receives(ctx context.Context, q nodeRequest) (bool, error) {
	if q.Node != "" && q.Run != "" {
		return q.Run == f.run, nil
	}
	if q.Node != "" {
		drained := f.config.Drained != nil && f.config.Drained()
		return q.Node == f.config.Node && !drained, nil
	}
	members := f.membersAt(f.config.Cluster.View(), q.Address)
	if len(members) == 0 {
		v, err := f.config.Cluster.Read(ctx)
		if err != nil {
			return false, err
		}
		members = f.membersAt(v, q.Address)
	}
	var unknown error
	for _, m := range members {
		receives, err := f.probe(ctx, m, q)
		if receives {
			return true, nil
		}
		unknown = errors.Join(unknown, err)
	}
	return false, unknown
}

// membersAt returns the members that advertise an address. A new member may have taken over that of a dead one.
func (f *Federation) membersAt(v *fsm.View, address string) (members []fsm.Member) {
	for _, m := range v.Members {
		if m.Address("peer") == address || f.config.IceAddresses != nil && slices.Contains(f.config.IceAddresses(m), address) {
			members = append(members, m)
		}
	}
	return members
}

// probe passes a request on to the member that it is about.
func (f *Federation) probe(ctx context.Context, m fsm.Member, q nodeRequest) (receives bool, err error) {
	if q.Node = m.ID; m.ID == f.config.Node {
		return f.receives(ctx, q)
	}
	limit, cancel := context.WithTimeout(ctx, rpcTimeout/2)
	defer cancel()
	r, err := f.call(limit, m.Address("peer"), q.ClusterID, nodeMethod, q)
	switch {
	case errors.Is(err, syscall.ECONNREFUSED), errors.Is(err, errNoMember), errors.As(err, new(*otherClusterError)):
		return false, nil
	case err != nil && f.config.Alive != nil && !f.config.Alive(m.ID):
		_, err = f.config.Cluster.Read(ctx) // to an isolated node, all others seem dead
	}
	return r.Found, err
}

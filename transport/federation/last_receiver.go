package federation

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"floe/fsm"
)

// A sender that lost its disk no longer knows its receiving node, which may still have events queued that newer ones
// must not overtake. The receiving cluster knows.
const receiverMethod = methodPrefix + "receiver"

// surveyWithin is how long the members get to say when they last received from a sender.
const surveyWithin = 500 * time.Millisecond

type receiverRequest struct {
	// Sender is the id of the sending node.
	Sender string `json:"sender"`
	// Local is set in a request that a member passes on to the others.
	Local bool `json:"local,omitempty"`
}

// LastReceiver returns the peer and Ice addresses (host:port) of the member of a cluster that last received events from
// a node with this node's id. It returns nil if there is none, or if the cluster cannot tell.
func (f *Federation) LastReceiver(ctx context.Context, clusterID string) []string {
	addresses, _, _ := f.surveys.Do(clusterID, func() (any, error) { // all links to the cluster may ask at once
		peer, _ := clusterByID(f.config.Cluster.View(), clusterID)
		r, err := f.callCluster(ctx, peer, receiverMethod, receiverRequest{Sender: f.config.Node})
		return r.Receiver, err
	})
	return addresses.([]string)
}

func (f *Federation) serveReceiver(ctx context.Context, _ string, body []byte) ([]byte, error) {
	var q receiverRequest
	if err := json.Unmarshal(body, &q); err != nil {
		return nil, fmt.Errorf("decode federation request: %w", err)
	}
	r := response{hello: f.hello()}
	drained := f.config.Drained != nil && f.config.Drained()
	switch {
	case !q.Local:
		r.Receiver = f.survey(ctx, q.Sender)
	case f.config.Idle != nil && !drained:
		r.Idle, r.Found = f.config.Idle(q.Sender)
	}
	return json.Marshal(r)
}

// survey returns the addresses of the gateway that last received from a sender.
func (f *Federation) survey(ctx context.Context, sender string) []string {
	ctx, cancel := context.WithTimeout(ctx, surveyWithin)
	defer cancel()
	v := f.config.Cluster.View()
	members := Gateways(v, func(m fsm.Member) bool { return m.Address("peer") != "" })
	responses := make([]response, len(members))
	var calls sync.WaitGroup
	for i, m := range members {
		calls.Go(func() { // a member that fails counts as one that has received nothing
			responses[i], _ = f.call(ctx, m.Address("peer"), v.ClusterID, receiverMethod, receiverRequest{sender, true})
		})
	}
	calls.Wait()
	last := -1
	for i, r := range responses {
		isLater := last < 0 || r.Idle < responses[last].Idle
		if r.Found && isLater {
			last = i
		}
	}
	if last < 0 {
		return nil
	}
	addresses := []string{members[last].Address("peer")}
	if f.config.IceAddresses != nil {
		addresses = append(addresses, f.config.IceAddresses(members[last])...)
	}
	return addresses
}

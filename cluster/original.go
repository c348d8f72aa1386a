package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"floe/cluster/internal/discovery"
	"floe/cluster/internal/lifecycle"
	"floe/cluster/internal/rpc"
	"floe/cluster/logstore"
	"floe/cluster/wake"
)

const (
	// searchTime is how long a [Search] waits for responses, and for the end of an election. It outlasts the handshake
	// timeout of the peer port, whose error tells a stalled process from a dead machine.
	searchTime = 6 * time.Second
	// searchRound limits a round of hellos, so that a dead machine does not delay the evidence of the others.
	searchRound = 2 * time.Second
	searchPause = 100 * time.Millisecond
)

// Search finds out whether the original of a backup or of a stopped node's data still runs. It changes nothing there.
type Search struct {
	Caller Caller
	// Node is the id to call as. With TLS, it must be the one in the Caller's certificate.
	Node string
	// ClusterID is the original's UUID, and Addresses are the peer addresses that it had.
	ClusterID string
	Addresses []string
	// AnyID makes every cluster at those addresses count as the original, which gets a new id when it is itself restored.
	AnyID bool
	// Except is a [Recovery.Group], or the caller's own cluster, which does not count as the original.
	Except string
}

// Run returns human-readable evidence that the original runs, or "" if there is none. A listener that rejects the
// Caller is evidence too, because a cluster with TLS or an address list does that. So is one that stays silent,
// because a paused or overloaded node comes back.
func (s Search) Run(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, searchTime)
	defer cancel()
	doubt := ""
	for {
		undecided := false
		for _, p := range s.sendHellos(ctx) {
			switch {
			case s.isMember(p.Hello) && p.Hello.Leader != "":
				return fmt.Sprintf("cluster %s is running: node %s at %s reports the leader %s",
					lifecycle.ClusterUUID(p.Hello.Cluster), p.Hello.ID, p.Address, p.Hello.Leader)
			case rpc.Stalled(p.Err):
				doubt = fmt.Sprintf("cluster %s may be running: its address %s accepts connections, but does not respond",
					s.ClusterID, p.Address)
			case s.isMember(p.Hello), errors.Is(p.Err, context.DeadlineExceeded):
				undecided = true
			case rpc.Listening(p.Err):
				doubt = fmt.Sprintf("cluster %s may be running: its address %s is in use, but rejects the request "+
					"(a cluster with TLS requires the --tls-ca, --tls-cert and --tls-key of a node)", s.ClusterID, p.Address)
			}
		}
		if !undecided || !wake.After(ctx, searchPause) {
			return doubt
		}
	}
}

func (s Search) isMember(h discovery.Hello) bool {
	matches := s.AnyID || lifecycle.ClusterUUID(h.Cluster) == s.ClusterID
	return h.State == logstore.Member && matches && h.Cluster != s.Except
}

// sendHellos calls as a node without a cluster, which the others do not record.
func (s Search) sendHellos(ctx context.Context) []discovery.Probe {
	ctx, cancel := context.WithTimeout(ctx, searchRound)
	defer cancel()
	endpoint := &rpc.Endpoint{ID: s.Node, Life: lifecycle.NewMachine("", logstore.Identity{}, false), Transport: s.Caller}
	return rpc.Parallel(s.Addresses, func(address string) discovery.Probe {
		request := discovery.Hello{ID: s.Node, State: logstore.New}
		reply, err := rpc.Invoke[discovery.Hello](ctx, endpoint.CallAddress, address, "cluster.hello", request)
		if err != nil && ctx.Err() != nil { // silence is not a rejection
			err = ctx.Err()
		}
		return discovery.Probe{Address: address, Hello: reply, Err: err}
	})
}

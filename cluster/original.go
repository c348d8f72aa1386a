package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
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
	// responseTime is the least time that a repeated hello gets.
	responseTime = time.Second
	searchPause  = 100 * time.Millisecond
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
	// OnUnreachable, if set, is called for each address that accepts no connection, unless there is evidence. A machine
	// that is lost looks the same as one behind a firewall, so only the operator can judge these.
	OnUnreachable func(address, reason string)
}

// Run returns human-readable evidence that the original runs, or "" if there is none. A listener that rejects the
// Caller is evidence too, because a cluster with TLS or an address list does that. So is one that stays silent or
// is still starting, because such a node comes back.
func (s Search) Run(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, searchTime)
	defer cancel()
	probes := rpc.Parallel(s.Addresses, func(address string) discovery.Probe {
		p := s.probe(ctx, address)
		if s.hasLeader(p.Hello) {
			cancel()
		}
		return p
	})
	doubt := ""
	for _, p := range probes {
		if s.hasLeader(p.Hello) {
			return fmt.Sprintf("cluster %s is running: node %s at %s reports the leader %s",
				lifecycle.ClusterUUID(p.Hello.Cluster), p.Hello.ID, p.Address, p.Hello.Leader)
		}
		doubt = cmp.Or(doubt, s.doubt(p))
	}
	for _, p := range probes {
		if doubt == "" && p.Err != nil && s.OnUnreachable != nil {
			s.OnUnreachable(p.Address, whyUnreachable(p.Err))
		}
	}
	return doubt
}

func whyUnreachable(err error) string {
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded) {
		return "no response"
	}
	return rpc.Explain(err)
}

// doubt returns the evidence in a failed hello, or "".
func (s Search) doubt(p discovery.Probe) string {
	switch {
	case rpc.Listening(p.Err):
		return fmt.Sprintf("cluster %s may be running: its address %s is in use, but rejects the request "+
			"(a cluster with TLS requires the --tls-ca, --tls-cert and --tls-key of a node)", s.ClusterID, p.Address)
	case rpc.Starting(p.Err):
		return fmt.Sprintf("cluster %s may be running: a node at its address %s is starting or stopping", s.ClusterID, p.Address)
	case rpc.Stalled(p.Err), isUnanswered(p.Err):
		return fmt.Sprintf("cluster %s may be running: its address %s accepts connections, but does not respond",
			s.ClusterID, p.Address)
	}
	return ""
}

// isUnanswered reports whether a hello was sent, and got neither a reply nor a refusal.
func isUnanswered(err error) bool { return err != nil && !rpc.NotSent(err) && !rpc.Listening(err) }

func (s Search) isMember(h discovery.Hello) bool {
	matches := s.AnyID || lifecycle.ClusterUUID(h.Cluster) == s.ClusterID
	return h.State == logstore.Member && matches && h.Cluster != s.Except
}

func (s Search) hasLeader(h discovery.Hello) bool { return s.isMember(h) && h.Leader != "" }

// probe repeats its hello while the node starts, waits for an election or loses the connection.
func (s Search) probe(ctx context.Context, address string) discovery.Probe {
	endpoint := &rpc.Endpoint{ID: s.Node, Life: lifecycle.NewMachine("", logstore.Identity{}, false), Transport: s.Caller}
	endpoint.Redial(address) // a connection can outlive its peer's machine, which would then look paused
	hello := func() discovery.Probe {
		request := discovery.Hello{ID: s.Node, State: logstore.New} // the others do not record a node without a cluster
		reply, err := rpc.Invoke[discovery.Hello](ctx, endpoint.CallAddress, address, "cluster.hello", request)
		return discovery.Probe{Address: address, Hello: reply, Err: err}
	}
	repeats, cancel := context.WithTimeout(ctx, searchTime-responseTime)
	defer cancel()
	p := hello()
	for s.isUndecided(p) && wake.After(repeats, searchPause) {
		next := hello()
		if ctx.Err() != nil && rpc.NotSent(next.Err) { // the handshake had no time to fail
			break
		}
		p = next
	}
	return p
}

func (s Search) isUndecided(p discovery.Probe) bool {
	return s.isMember(p.Hello) && p.Hello.Leader == "" || rpc.Starting(p.Err) || isUnanswered(p.Err)
}

package server

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"floe/cluster"
	"floe/cmd/node/internal/server/handover"
	"floe/transport/wire"
)

// fateCalls are the peer calls by which a node learns that it was removed or replaced, or that its state is outdated.
var fateCalls = []string{
	"cluster.hello", "cluster.belongs", "cluster.outlived", "cluster.recheck", "cluster.read", "cluster.detour",
}

// formerMemberCalls returns the peer calls with which a former member finishes its work.
func formerMemberCalls() []string { return append(handover.FormerMemberCalls(), "rtg.resign") }

// formerHostFilter is a peer port that serves only fateCalls and formerMemberCalls to the hosts of former members.
type formerHostFilter struct {
	port   cluster.Server
	former func(netip.Addr) bool
}

func (f formerHostFilter) Serve(next wire.Handler) {
	allowed := slices.Concat(fateCalls, formerMemberCalls())
	f.port.Serve(func(ctx context.Context, from net.Addr, method string, body []byte) ([]byte, error) {
		caller, err := netip.ParseAddrPort(from.String())
		if err != nil {
			return nil, fmt.Errorf("read the caller's address: %w", err)
		}
		if !slices.Contains(allowed, method) && f.former(caller.Addr()) {
			return nil, formerHostError{caller.Addr()}
		}
		return next(ctx, from, method, body)
	})
}

// formerHostError has the code with which the cluster itself refuses a former member.
type formerHostError struct{ host netip.Addr }

func (formerHostError) ErrorCode() string { return cluster.CodeNotMember }

func (e formerHostError) Error() string {
	return fmt.Sprintf("host %s is no longer in the list of replicas; to use it again, list it on the other replicas "+
		"and restart them; if another host has taken its NodeId, deliver the events that are queued here by swapping "+
		"the two data directories (see Replicas in docs/migrate/icestorm.md)", e.host)
}

package raftnet

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster/internal/rpc"
	"floe/fsm"
)

// Servers lists the members of a Raft configuration.
type Servers []fsm.Server

// Applied returns the configuration that view has applied.
func Applied(view *fsm.View) Servers { return view.Servers }

// Servers returns the latest configuration, which may be uncommitted.
func (r *Raft) Servers() (servers Servers) {
	for _, s := range r.GetConfiguration().Configuration().Servers {
		servers = append(servers, fsm.Server{ID: string(s.ID), Voter: s.Suffrage == raft.Voter})
	}
	return servers
}

// Incarnation returns the incarnation in a member's address in the latest configuration, or 0 if it names none.
func (r *Raft) Incarnation(id string) uint64 {
	address, _ := r.Gate.Member(raft.ServerID(id))
	_, incarnation := ParseMemberAddress(address)
	return incarnation
}

// Latest returns the configuration of r, or of view if r is nil. After a restart the view may be older than Raft's log.
func Latest(r *Raft, view *fsm.View) Servers {
	if r == nil {
		return Applied(view)
	}
	return r.Servers()
}

// IDs returns the ids of all members.
func (s Servers) IDs() (ids []string) {
	for _, server := range s {
		ids = append(ids, server.ID)
	}
	return ids
}

// Voters returns the ids of the voters.
func (s Servers) Voters() (ids []string) {
	for _, server := range s {
		if server.Voter {
			ids = append(ids, server.ID)
		}
	}
	return ids
}

// Has reports whether id is a member.
func (s Servers) Has(id string) bool {
	return slices.ContainsFunc(s, func(server fsm.Server) bool { return server.ID == id })
}

// IsVoter reports whether id is a voter.
func (s Servers) IsVoter(id string) bool {
	return slices.Contains(s, fsm.Server{ID: id, Voter: true})
}

// Without returns a copy that omits id.
func (s Servers) Without(id string) Servers {
	return slices.DeleteFunc(slices.Clone(s), func(server fsm.Server) bool { return server.ID == id })
}

// Reconfigure adds a voter or a non-voter, or demotes or removes a member, and waits for the commit. It fails with
// rpc.ErrNotLeader or an *rpc.UnknownOutcome.
func (r *Raft) Reconfigure(ctx context.Context, change raft.ConfigurationChangeCommand,
	member raft.ServerAddress) error {
	ctx, cancel := rpc.WithTimeout(ctx)
	defer cancel()
	deadline, _ := ctx.Deadline()
	id, _ := ParseMemberAddress(member)
	_, err := r.Await(ctx, func() raft.Future {
		timeout := max(time.Until(deadline), time.Millisecond)
		switch change {
		case raft.AddVoter:
			return r.AddVoter(raft.ServerID(id), member, 0, timeout)
		case raft.DemoteVoter:
			return r.DemoteVoter(raft.ServerID(id), 0, timeout)
		case raft.AddNonvoter:
			return r.AddNonvoter(raft.ServerID(id), member, 0, timeout)
		}
		return r.RemoveServer(raft.ServerID(id), 0, timeout)
	})
	switch {
	case err == nil:
		return nil
	case NotAppended(err):
		return rpc.ErrNotLeader
	}
	return &rpc.UnknownOutcome{Cause: err}
}

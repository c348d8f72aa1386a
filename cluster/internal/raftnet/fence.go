package raftnet

import (
	"fmt"
	"maps"
	"strconv"
	"strings"

	"github.com/hashicorp/raft"
)

// Raft identifies a member by its id, but a node that joins later may reuse that id. To tell the two apart, a member's
// address in Raft's configuration is "id:incarnation". Every request is addressed to the incarnation in the latest
// configuration, and any other incarnation refuses the connection. See "Incarnations" in ../../DESIGN.md.

// MemberAddress returns a node's address in Raft's configuration. For incarnation 0 that is the bare id, which matches
// every incarnation. Clusters before version 5 use only bare ids.
func MemberAddress(id string, incarnation uint64) raft.ServerAddress {
	if incarnation == 0 {
		return raft.ServerAddress(id)
	}
	return raft.ServerAddress(id + ":" + strconv.FormatUint(incarnation, 10))
}

// ParseMemberAddress is the inverse of MemberAddress.
func ParseMemberAddress(address raft.ServerAddress) (id string, incarnation uint64) {
	id, number, _ := strings.Cut(string(address), ":")
	incarnation, _ = strconv.ParseUint(number, 10, 64) // 0 for a bare id
	return id, incarnation
}

// Member returns the address of a node in the latest configuration, committed or not, and whether it is there.
func (g *Gate) Member(id raft.ServerID) (raft.ServerAddress, bool) {
	if r := g.raft.Load(); r != nil {
		for _, s := range r.GetConfiguration().Configuration().Servers {
			if s.ID == id {
				return s.Address, true
			}
		}
	}
	return "", false
}

// call sends one request; all outgoing Raft requests go through it. It fails if the configuration changes to another
// incarnation of the target during the request. The fallback address is used for a node that is no longer a member,
// whose response Raft does not count.
func (g *Gate) call(id raft.ServerID, fallback raft.ServerAddress, p pool, send sendFunc) error {
	asked, member := g.Member(id)
	if !member {
		asked = fallback
	}
	err := g.pools.use(poolKey{id, p}, g.Locate(asked), send)
	now, member := g.Member(id)
	if !member {
		g.pools.drop(id)
		return err
	}
	if _, incarnation := ParseMemberAddress(asked); err == nil && incarnation != 0 && now != asked {
		return fmt.Errorf("node %s was replaced during the request", id)
	}
	return err
}

// AppendEntriesPipeline always fails, because a pipeline would bypass the gate. Raft's pipeline can also block forever.
func (g *Gate) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// DropFormerMembers forgets the nodes that are no longer in the configuration, and closes the connections to them.
func (g *Gate) DropFormerMembers() {
	former := func(id string) bool {
		_, member := g.Member(raft.ServerID(id))
		return !member
	}
	for _, id := range g.pools.nodes() {
		if former(string(id)) {
			g.pools.drop(id)
		}
	}
	g.Reads.forget(former)
	g.mu.Lock()
	defer g.mu.Unlock()
	maps.DeleteFunc(g.links, func(id string, _ *link) bool { return former(id) })
	maps.DeleteFunc(g.full, func(id, _ string) bool { return former(id) })
}

package fsm

import (
	"slices"
	"strings"

	"floe/topics"
	"floe/topics/access"
)

// View is the complete state at one applied index. It is immutable, so callers may keep and share it.
//
// Each field here, and in the records that it holds, needs a row in transport/http/state_fields_test.go.
type View struct {
	// Index is the Raft index of the last entry applied, 0 at the start.
	Index uint64
	// ClusterID is a UUID, empty before the first command of the cluster.
	ClusterID string
	// Version is the cluster version.
	Version uint32
	// Graph holds topics, links and subscriptions.
	Graph *topics.Graph
	// destroyed needs [Version7]; see Destroyed.
	destroyed *destroyedIDs
	// Members are the nodes that have registered their addresses, sorted by id.
	Members []Member
	// Clusters are the known remote floe clusters, sorted by name.
	Clusters []Peer
	// Routes holds the route table and the MEID map.
	Routes Routes
	// Apps are the RMR applications that receive route tables, sorted by name.
	Apps []App
	// Listeners are the sorted control addresses that users added for RMR applications that never request a table.
	Listeners []string
	// Files are the histories of configuration files, sorted by name.
	Files []File
	// Distribution holds the settings that transform the routes into the tables sent to apps.
	Distribution Distribution
	// Tokens are the access tokens and join tokens, sorted by name. They are not part of the digest.
	Tokens []Token
	// Grants limit principals to certain topics. It is nil if there are none.
	Grants *access.Table
	// Access records when tokens or grants last took access away. It needs [Version7].
	Access AccessIndexes
	// Policies are the delivery policies, sorted by pattern.
	Policies []Policy
	// LatestPeriods are sorted by pattern. There are none unless a policy has Latest.
	LatestPeriods []LatestPeriod
	// Slice is nil without definitions. It points to a new record after each change, and needs [Version12].
	Slice *Slice
	// History lists the recent changes.
	History History
	// Servers are the nodes in the Raft configuration, sorted by id.
	Servers []Server
	// Departed names the latest voters that have gone without an operator's request, since the cluster last had three.
	// It needs [Version8].
	Departed []string
	// ExpectedVoters is the number of voters that a new cluster is waiting for. It
	// is 0 from the first time that the cluster has that many.
	ExpectedVoters int
	// UserChanges counts the applied changes to user data. It excludes the nodes' own bookkeeping.
	UserChanges uint64
	// Shift is added to the Raft index to get the logical index that the state stores in versions and app serials. It
	// is nonzero after a backup is restored, so that new indexes are higher than all those in the backup.
	Shift uint64
	// FromBackup identifies the backup that the cluster was bootstrapped from, or is ""; see [View.Restored].
	FromBackup string
	// Restoration is zero unless FromBackup is set.
	Restoration Restoration
	// AccessSource is zero unless a restore has brought access from another cluster.
	AccessSource AccessSource

	automaticChanges uint64 // how many of UserChanges had Command.Automatic
	accessChangedAt  int64  // see Recency.Changed

	restore *stagedRestore // the uncommitted restore, or nil
	partial bool           // see Partial
}

// Member is the replicated record of one node.
type Member struct {
	// ID is stable for the node's life.
	ID string `codec:"id"`
	// Incarnation increases each time the node rejoins after being wiped or recovered.
	Incarnation uint64 `codec:"inc"`
	// Addresses maps the name of a listener ("peer", "ice", "http", ...) to its advertised addresses. These are Ice
	// endpoint strings for "ice", and host:port for all others.
	Addresses map[string][]string `codec:"addr,omitempty"`
	// Program is the version of the node's binary. It is for display only.
	Program string `codec:"prog,omitempty"`
	// Supports is the newest cluster version that the node's binary supports.
	Supports uint32 `codec:"sup"`
	// NonVoter is true if the node must never be promoted to voter.
	NonVoter bool `codec:"nv,omitempty"`
	// Away marked a node that v0.6.0 promoted while it was unreachable. It needs [Version7], and has no effect.
	Away bool `codec:"aw,omitempty"`
}

// Address returns the first address of a listener, or "" if it has none.
func (m Member) Address(listener string) string {
	if a := m.Addresses[listener]; len(a) > 0 {
		return a[0]
	}
	return ""
}

// AnyMemberHas reports whether at least one member has a listener.
func (v *View) AnyMemberHas(listener string) bool {
	return slices.ContainsFunc(v.Members, func(m Member) bool { return m.Address(listener) != "" })
}

// Equal reports whether all fields of the two members are equal.
func (m Member) Equal(o Member) bool {
	if m.ID != o.ID || m.Incarnation != o.Incarnation || m.Program != o.Program || m.Supports != o.Supports ||
		m.NonVoter != o.NonVoter || m.Away != o.Away || len(m.Addresses) != len(o.Addresses) {
		return false
	}
	for listener, addresses := range m.Addresses {
		if !slices.Equal(addresses, o.Addresses[listener]) {
			return false
		}
	}
	return true
}

// Server is one node in the Raft configuration.
type Server struct {
	ID    string `codec:"id"`
	Voter bool   `codec:"v,omitempty"`
}

// Peer is another floe cluster.
type Peer struct {
	// Name is the local name for the remote cluster.
	Name string `codec:"n"`
	// ID is its cluster id.
	ID string `codec:"id"`
	// Instance is the category of its Ice identities.
	Instance string `codec:"ice,omitempty"`
	// Addresses are the peer addresses (host:port) of some of its nodes, from which the others are discovered.
	Addresses []string `codec:"addr,omitempty"`
	// Gateways are the sorted peer addresses that it last reported; see [SetGateways]. They need [Version6].
	Gateways []string `codec:"gw,omitempty"`
}

// Member returns the node of that id and whether it is known.
func (v *View) Member(id string) (Member, bool) {
	i, found := slices.BinarySearchFunc(v.Members, id, func(m Member, id string) int { return strings.Compare(m.ID, id) })
	if !found {
		return Member{}, false
	}
	return v.Members[i], true
}

// Cluster returns the other floe cluster of that name and whether it is known.
func (v *View) Cluster(name string) (Peer, bool) {
	i, found := slices.BinarySearchFunc(v.Clusters, name, func(p Peer, name string) int { return strings.Compare(p.Name, name) })
	if !found {
		return Peer{}, false
	}
	return v.Clusters[i], true
}

// Voters returns the number of nodes that count for quorum.
func (v *View) Voters() int {
	n := 0
	for _, s := range v.Servers {
		if s.Voter {
			n++
		}
	}
	return n
}

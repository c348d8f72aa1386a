package metrics

import (
	"slices"
	"time"

	"floe/cluster"
	"floe/fsm"
)

var (
	nodeInfo       = gauge("floe_node_info", "Always 1; the labels give the node id, cluster id and binary version.", "node", "cluster", "version")
	appliedIndex   = gauge("floe_applied_index", "Raft index of the local replica.")
	topicsCount    = gauge("floe_topics", "Topics in the graph.")
	linksCount     = gauge("floe_links", "Links in the graph.")
	subscriptions  = gauge("floe_subscriptions", "Subscriptions in the graph.")
	routesCount    = gauge("floe_routes", "Entries of the route table.")
	meidsCount     = gauge("floe_meids", "MEIDs in the MEID map.")
	routesVersion  = gauge("floe_routes_version", "Raft index of the last change of routes or MEIDs, 0 for none.")
	membersCount   = gauge("floe_members", "Cluster members.")
	votersCount    = gauge("floe_voters", "Nodes that count for quorum.")
	voterFlag      = gauge("floe_voter", "1 if this node counts for quorum, else 0.")
	clusterVersion = gauge("floe_cluster_version", "The cluster version.")

	leaderFlag     = gauge("floe_leader", "1 on the leader, else 0.")
	readyFlag      = gauge("floe_ready", "1 while /readyz answers 200, else 0.")
	leaderContact  = gauge("floe_leader_contact_seconds", "Time since the last contact with the leader; absent before the first.")
	leaderChanges  = counter("floe_leader_changes_total", "Leader changes seen by this node, including re-elections.")
	raftState      = gauge("floe_raft_state", "1 for the state of Raft: follower, candidate, leader or stopped.", "state")
	raftTerm       = gauge("floe_raft_term", "Raft term.")
	raftLast       = gauge("floe_raft_last_index", "Raft index of the last entry in the log.")
	raftCommit     = gauge("floe_raft_commit_index", "Raft index that is known to be committed.")
	raftApplied    = gauge("floe_raft_applied_index", "Raft index that Raft has applied.")
	raftSnapshot   = gauge("floe_raft_snapshot_index", "Raft index of the newest snapshot, 0 for none.")
	nodeAlive      = gauge("floe_node_alive", "1 if gossip considers the node alive, else 0. It takes about 10 s to notice a crash, longer with --timing wan.", "node")
	gossipHealth   = gauge("floe_gossip_health_score", "Gossip health, from 0 (healthy) to 8.")
	gossipAlive    = gauge("floe_gossip_members", "Nodes that gossip considers alive, including this one.")
	storeBytes     = gauge("floe_store_bytes", "Size of the log's database file.")
	storeFree      = gauge("floe_store_free_pages", "Free pages in the log's database.")
	storeFreeBytes = gauge("floe_store_free_bytes", "Free bytes in the log's database.")
	storePending   = gauge("floe_store_pending_pages", "Pages of the log's database that become free when open reads end.")
	storeOpenReads = gauge("floe_store_open_reads", "Open read transactions on the log's database, at its last write.")
	storeWrites    = counter("floe_store_writes_total", "Writes to the log's database file.")
	storeWriteTime = counter("floe_store_write_seconds_total", "Time spent writing and syncing the log's database.")
	storeStalled   = gauge("floe_store_stalled_seconds", "Duration of the oldest running disk operation, 0 for none.")
	storeFailed    = gauge("floe_store_failed", "1 after a disk failure has taken this node out of Raft, else 0.")
)

var (
	diskFree     = gauge("floe_disk_free_bytes", "Free space on the data directory's file system.")
	diskReserve  = gauge("floe_disk_reserve_bytes", "Free space below which changes are refused.")
	diskFull     = gauge("floe_disk_full", "1 while changes are refused for lack of disk space, else 0.")
	stateDiffers = gauge("floe_state_differs", "1 once this node's state was found to differ from that of the others, else 0.")
)

// LeaderStatus describes a node's relation to the leader.
type LeaderStatus struct {
	Leads, Ready bool
	// Contact is the time since the last contact with the leader. It is valid only if Ever is true.
	Contact time.Duration
	Ever    bool
	Changes uint64
}

func (s samples) graph(v *fsm.View, id, version string) {
	s.put(nodeInfo, 1, id, v.ClusterID, version)
	s.put(appliedIndex, float64(v.Index))
	s.put(topicsCount, float64(v.Graph.Len()))
	links, subscribed := v.Graph.Totals()
	s.put(linksCount, float64(links))
	s.put(subscriptions, float64(subscribed))
	s.put(routesCount, float64(v.Routes.State().Table.Len()))
	s.put(meidsCount, float64(v.Routes.State().MEIDs.Len()))
	s.put(routesVersion, float64(v.Routes.Version))
	s.put(membersCount, float64(len(v.Members)))
	s.put(votersCount, float64(v.Voters()))
	s.put(voterFlag, boolValue(slices.Contains(v.Servers, fsm.Server{ID: id, Voter: true})))
	s.put(clusterVersion, float64(v.Version))
}

func (s samples) raft(f cluster.Figures, leader LeaderStatus) {
	s.put(leaderFlag, boolValue(leader.Leads))
	s.put(readyFlag, boolValue(leader.Ready))
	if leader.Ever {
		s.put(leaderContact, leader.Contact.Seconds())
	}
	s.put(leaderChanges, float64(leader.Changes))
	s.put(raftState, 1, f.State)
	s.put(raftTerm, float64(f.Term))
	s.put(raftLast, float64(f.LastIndex))
	s.put(raftCommit, float64(f.CommitIndex))
	s.put(raftApplied, float64(f.AppliedIndex))
	s.put(raftSnapshot, float64(f.SnapshotIndex))
	s.put(gossipAlive, float64(f.Alive))
	s.put(gossipHealth, float64(f.GossipHealth))
}

// maxNodes is the cluster size up to which a non-voter exports a series for every node.
const maxNodes = 32

// nodes exports which nodes are down. A node without a route manager lease counts as out if gossip considers it dead.
func (s samples) nodes(v *fsm.View, alive map[string]bool, self string) {
	votes := func(id string) bool { return slices.Contains(v.Servers, fsm.Server{ID: id, Voter: true}) }
	all, out := len(v.Members) <= maxNodes || votes(self), len(v.Distribution.Out)
	for id, lives := range alive {
		if all || id == self || votes(id) {
			s.put(nodeAlive, boolValue(lives), id)
		}
		if _, member := v.Member(id); member && !lives && !v.Distribution.IsOut(id) {
			out++
		}
	}
	s.put(nodesOut, float64(out))
}

func (s samples) store(f cluster.Figures) {
	s.put(storeBytes, float64(f.FileBytes))
	s.put(storeFree, float64(f.FreePages))
	s.put(storeFreeBytes, float64(f.FreeBytes))
	s.put(storePending, float64(f.PendingPages))
	s.put(storeOpenReads, float64(f.OpenReads))
	s.put(storeWrites, float64(f.Writes))
	s.put(storeWriteTime, f.WriteTime.Seconds())
	s.put(storeStalled, f.Stalled.Seconds())
	s.put(storeFailed, boolValue(f.Failed))
	s.put(diskFree, float64(f.Free))
	s.put(diskReserve, float64(f.Reserve))
	s.put(diskFull, boolValue(f.Full))
	s.put(stateDiffers, boolValue(f.Differs))
}

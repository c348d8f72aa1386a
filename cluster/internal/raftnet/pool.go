package raftnet

import (
	"strings"

	"github.com/hashicorp/raft"
)

// Raft's transport pools connections by the address that its provider returns
// for an id. With one pool per node, a heartbeat may find all connections busy,
// and on a long path dialling takes longer than the leader's lease. A prefix on
// the id and the address selects another pool; heartbeats and votes have none.
const (
	logPool  = "log/"
	hintPool = "hint/"
)

// LogPool returns the id to give the transport for entries and snapshots.
func LogPool(id raft.ServerID) raft.ServerID { return logPool + id }

// PoolFor returns the id to give the transport for a request.
func PoolFor(id raft.ServerID, r *raft.AppendEntriesRequest) raft.ServerID {
	//lint:ignore SA1019 Raft sets the field in all its own requests.
	if len(r.Leader) == 0 {
		return hintPool + id
	}
	if r.PrevLogEntry == 0 && len(r.Entries) == 0 {
		return id
	}
	return LogPool(id)
}

// NodeID returns an id without its pool.
func NodeID(id string) string { return id[strings.IndexByte(id, '/')+1:] }

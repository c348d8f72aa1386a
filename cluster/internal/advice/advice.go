// Package advice has the remedies that several errors share.
package advice

// MoveAside is how a node gets a new data directory. floe cannot tell that the old one is dispensable, so no message may
// suggest deleting it.
const MoveAside = "move this directory aside and keep it (it may hold changes or undelivered events that no other node has)"

// WithJoin is how a node starts once its data is gone. Without --join, it might bootstrap a new cluster, which
// has no tokens or grants and so serves any client.
const WithJoin = "with --join" + AndJoinToken

// AndJoinToken follows a mention of --join.
const AndJoinToken = " (and --join-token-file, if the cluster has TLS or tokens)"

// Replace says how to replace a node whose data directory cannot be used.
func Replace(id string) string {
	return "if the other nodes have a leader, run `floe remove " + id + "` there, " + MoveAside + ", and start with --join"
}

// UndoRecovery says how to return to the state of a node that a recovery has displaced.
func UndoRecovery(node string) string {
	return "To undo the recovery, stop all nodes, run floe recover --start-over on each node of the old cluster, with " +
		"all of them in --members and " + node + " first, and start them (startOver=true in the Helm chart)"
}

// RecoverTogether is for survivors whose lists of members differed, as when each was listed first.
const RecoverTogether = "To unite them, stop all survivors, run floe recover --start-over on each with the same --members, the one " +
	"with the newest state first, and start them (startOver=true in the Helm chart). Changes since the recovery are lost"

// CheckAddress is for a node that the leader does not contact. A node that was started without --bind can call the
// nodes on other hosts, but they cannot call it.
func CheckAddress(address string) string {
	return "the leader must reach this node at " + address + " (set by --bind, or behind NAT by --advertise)"
}

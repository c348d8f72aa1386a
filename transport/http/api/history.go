package api

import (
	"time"

	"floe/topics/brief"
)

// History lists the latest changes.
type History struct {
	// Index is the Raft index at which the history was read.
	Index uint64 `json:"index"`
	// Floor is the index after which all changes are retained.
	Floor uint64 `json:"floor"`
	// Changes are sorted by index.
	Changes []Record `json:"changes"`
	// Older counts the retained changes before these that match the request too.
	Older int `json:"older,omitempty"`
}

// Record describes the atomic change that was applied at one Raft index.
type Record struct {
	Index uint64 `json:"index"`
	// Time is from the clock of the node that received the request. It is omitted for membership changes.
	Time time.Time `json:"time,omitzero"`
	// From identifies the requester by protocol and address.
	From string `json:"from,omitempty"`
	// ByNode is true for a change that a node made on its own.
	ByNode bool `json:"by_node,omitempty"`
	// Op is a one-word name for the request, and Text is a human-readable summary of its effect.
	Op   string `json:"op"`
	Text string `json:"text"`
	// Topics lists the affected topics, sorted.
	Topics []string `json:"topics"`
	// Graph lists the changes to topics, links and subscriptions.
	Graph []Change `json:"graph"`
	// Removed and Added hold route and MEID records in route file syntax. They include all entries of each changed key.
	Removed []string `json:"removed"`
	Added   []string `json:"added"`
	// Members lists the nodes whose membership changed.
	Members []MemberChange `json:"members,omitempty"`
	// Cut is true if the change was too large to record completely, or if it restored a backup. Graph, Removed and
	// Added are then incomplete or empty.
	Cut bool `json:"cut,omitempty"`
}

// MemberChange gives a node's membership before and after a change: voter, non-voter, or "" if it is not a member.
type MemberChange struct {
	ID  string `json:"id"`
	Was string `json:"was"`
	Is  string `json:"is"`
}

// Gap reports that a watch missed changes which are no longer retained. The client must read the state again, at Index
// or later, and continue from there.
type Gap struct {
	// From is the requested index, and Floor is the index after which all changes are retained.
	From    uint64 `json:"from"`
	Floor   uint64 `json:"floor"`
	Index   uint64 `json:"index"`
	Message string `json:"message"`
}

// Progress reports that a watch has sent all changes up to Index.
type Progress struct {
	Index uint64 `json:"index"`
	Node  string `json:"node"`
}

// Revert is a request to restore the graph and the routes to their state at index To.
type Revert struct {
	To uint64 `json:"to"`
	// Seen, if not 0, comes from an earlier dry run. The request fails if the graph or routes have changed since.
	Seen uint64 `json:"seen,omitempty"`
	// Check requests a dry run, which only reports the changes.
	Check bool `json:"check,omitempty"`
}

// Reverted is the response to [Revert].
type Reverted struct {
	To uint64 `json:"to"`
	// Seen is the index of the latest change to the graph or the routes.
	Seen uint64 `json:"seen"`
	// Graph lists the changes to topics, links and queue groups, and the subscriptions that are restored with their topics.
	Graph   []Change `json:"graph"`
	Removed []string `json:"removed"`
	Added   []string `json:"added"`
	// Losses lists the subscribers and backlogs that go.
	Losses []Loss `json:"losses,omitempty"`
	// Warnings also name the later changes that stay, such as those of policies or the relay.
	Warnings []string `json:"warnings,omitempty"`
	// Applied is true if the changes were made, or if none were needed.
	Applied bool `json:"applied"`
	// Index is the Raft index that the response reflects.
	Index uint64 `json:"index"`
}

// ShownSteps is the number of steps that the text of a [Record] lists before it abbreviates.
const ShownSteps = 3

// Restored is the result of restoring a backup.
type Restored struct {
	// ClusterID is this cluster's id, which a restore does not change. From and FromIndex are the cluster id and the
	// Raft index in the backup.
	ClusterID string `json:"cluster_id"`
	From      string `json:"from_cluster_id"`
	FromIndex uint64 `json:"from_index"`
	// Index is the Raft index at which the restore was applied, and Digest is the digest of the restored state.
	Index  uint64 `json:"index"`
	Digest string `json:"digest"`
	// The number of restored items of each type.
	Topics      int `json:"topics"`
	Links       int `json:"links"`
	Subscribers int `json:"subscribers"`
	Routes      int `json:"routes"`
	MEIDs       int `json:"meids"`
	Groups      int `json:"groups,omitempty"`
	// Access describes the tokens and grants.
	Access *RestoredAccess `json:"access,omitempty"`
	// Takeover describes the effect on the backup's clients.
	Takeover *Takeover `json:"takeover,omitempty"`
}

// Takeover describes whether a restored cluster takes over the clients of the original.
type Takeover struct {
	// Apps names the RMR applications that get the restored routes.
	Apps []string `json:"apps"`
	// Ended names the RMR applications that had ended. They get no routes at their former IP addresses.
	Ended []string `json:"ended,omitempty"`
	// Standby is true if no application gets routes until the standby is turned off.
	Standby bool `json:"standby"`
	// Original is the evidence that the original still runs, if there is any.
	Original string `json:"original,omitempty"`
	// Taken names the RMR applications, Ice subscribers and links that the cluster takes over from another one. If there are
	// any, the restore needs the parameter takeover.
	Taken []string `json:"taken,omitempty"`
}

// Refusal returns the error of a restore that may not take over the clients in Taken.
func (t Takeover) Refusal() error {
	return &Error{Kind: InUse, Message: "this restore would take over the clients of another cluster, which may still run where this " +
		"machine cannot reach it: " + brief.List(t.Taken, brief.Usual) + "; nothing was changed. If that cluster is gone, add --take-over; " +
		"for a rehearsal, add --standby (over HTTP: takeover or standby)"}
}

package api

import "time"

// Member is one node of the cluster, as seen by the responding node.
type Member struct {
	ID string `json:"id"`
	// Address is the node's peer address.
	Address string `json:"address"`
	// Role is leader, follower, candidate, non-voter, unreachable, ...
	Role    string `json:"role"`
	Voter   bool   `json:"voter"`
	Version string `json:"version"`
	// Draining is true if the node has been told to hand off its work.
	Draining bool `json:"draining"`
	// Addresses maps the other listeners to their addresses.
	Addresses map[string][]string `json:"addresses,omitempty"`
}

// Status is the state of the cluster, as seen by the responding node.
type Status struct {
	ClusterID string `json:"cluster_id"`
	// Node is the id of the responding node.
	Node string `json:"node"`
	// Leader is the leader's id, or empty if there is none.
	Leader       string   `json:"leader"`
	Term         uint64   `json:"term"`
	AppliedIndex uint64   `json:"applied_index"`
	Digest       string   `json:"digest"`
	Members      []Member `json:"members"`
	// Problems lists current problems in human-readable form.
	Problems []string `json:"problems"`
	// Warnings lists what deserves attention but may be intended, and does not fail floe status --check.
	// docs/reference/alerts.md lists the kinds by their codes.
	Warnings []string `json:"warnings"`
	// Findings holds the problems and then the warnings, with their codes. It is absent if there are none, and for a
	// caller with a grant.
	Findings []StatusFinding `json:"findings,omitempty"`
	// Nodes holds each node's own report, sorted by id.
	Nodes []NodeReport `json:"nodes"`
	// Role is the role of the responding node.
	Role string `json:"role"`
	// CommitIndex is the last index known to be committed.
	CommitIndex uint64 `json:"commit_index"`
	// ContactAge is the number of seconds since the last contact with the leader, or -1 if there was none.
	ContactAge float64 `json:"contact_age_seconds"`
	// Version is the node's release, and ClusterVersion is the cluster's feature version.
	Version        string `json:"version"`
	ClusterVersion uint32 `json:"cluster_version"`
	// Instance is the category of the cluster's Ice identities.
	Instance  string            `json:"ice_instance"`
	Topics    int               `json:"topics"`
	Listeners map[string]string `json:"listeners"`
	// Plain maps each plaintext listener to the remote address ranges that may use it. No ranges means local only.
	Plain map[string][]string `json:"plain,omitempty"`
	// AllowFrom maps each listener that has its own list in --allow-from to that list.
	AllowFrom map[string][]string `json:"allow_from,omitempty"`
	// IceAllow describes the access rules for Ice clients. If it is empty, every client is allowed.
	IceAllow string `json:"ice_allow,omitempty"`
	// RMRAllow describes which addresses may send which RMR message types. If it is empty, all are allowed.
	RMRAllow      string  `json:"rmr_allow,omitempty"`
	Data          string  `json:"data"`
	UptimeSeconds float64 `json:"uptime_seconds"`
	// Certificate describes the responding node's certificate, if it has one.
	Certificate *Certificate `json:"certificate,omitempty"`
	// Totals is absent for a caller with a grant.
	Totals *StatusTotals `json:"totals,omitempty"`
	// CountersHidden is true for a caller with a grant. The nodes' Events and Messages are then 0, and Queues is absent.
	CountersHidden bool `json:"counters_hidden,omitempty"`
}

// StatusTotals counts the links, routes and MEIDs of the responding node's replica, including derived ones.
type StatusTotals struct {
	Links  int `json:"links"`
	Routes int `json:"routes"`
	MEIDs  int `json:"meids"`
}

// StatusFinding is a problem or a warning.
type StatusFinding struct {
	// Code is the label of the metric floe_problem or floe_warning; see docs/reference/alerts.md. It is absent if the
	// finding is a warning about the whole cluster. No metric has the code of an unreachable node.
	Code string `json:"code,omitempty"`
	// Warning is false for a problem.
	Warning bool `json:"warning"`
	// Topic is set if the finding is about one topic's subscribers, queue groups, links or events.
	Topic string `json:"topic,omitempty"`
	// Text equals the entry in the list of problems or warnings.
	Text string `json:"text"`
}

// Certificate gives the subject and the expiry of a node's certificate.
type Certificate struct {
	// Cluster is the cluster name for which the CA was created.
	Cluster string    `json:"cluster"`
	Node    string    `json:"node"`
	Ends    time.Time `json:"ends"`
	// AuthorityEnds is the earliest expiry of the trusted CAs.
	AuthorityEnds time.Time `json:"authority_ends"`
}

// Join is a request that a node join the cluster at one of the given peer addresses.
type Join struct {
	Addresses []string `json:"addresses"`
	// Token is a join token from `floe token join`, if the cluster requires one.
	Token string `json:"token,omitempty"`
}

// Remove is a request to remove a node from the cluster.
type Remove struct {
	ID string `json:"id"`
	// Force extends the wait for the remaining voters to respond to 3 seconds.
	Force bool `json:"force,omitempty"`
}

// Transfer is a request to transfer leadership. If ID is empty, the leader chooses its successor.
type Transfer struct {
	ID string `json:"id,omitempty"`
}

// Drain is a request that a node hand off its leadership, connections and queues. Undo returns it to service.
type Drain struct {
	Undo bool `json:"undo,omitempty"`
}

// Done is the response to a request that has no result other than a human-readable confirmation.
type Done struct {
	Message string `json:"message"`
	// Handover is set if a node that left or was removed had queued events, or may have. GET /v1/handover follows its progress.
	Handover *Handover `json:"handover,omitempty"`
	// Note is human-readable advice on what to do next.
	Note string `json:"note,omitempty"`
}

// Setting is a value that can be changed at runtime. A change lasts until the node stops.
type Setting struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

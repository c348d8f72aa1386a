package api

import (
	"time"
)

// Figures holds the responding node's delivery stats for one receiver, counted from the node's first event for it. Each
// node delivers and counts only the events published on that node. At all times, Offered = Delivered + the sum of
// Dropped + Queued.
type Figures struct {
	// State is idle, active, retrying (currently unreachable) or removing. A durable queue group is retrying while it has
	// no worker, or while one of its events waits for a repeat and the others go on.
	State     string `json:"state"`
	Offered   uint64 `json:"offered"`
	Delivered uint64 `json:"delivered"`
	// Dropped counts dropped events by reason. Reasons with a count of 0 are omitted.
	Dropped map[string]uint64 `json:"dropped"`
	// Queued counts the events that are waiting or in flight.
	Queued uint64 `json:"queued"`
	// QueuedBytes is the size of the waiting events, as counted against the queue limit.
	QueuedBytes int `json:"queued_bytes"`
	// SpooledBytes is the part of QueuedBytes that is on disk.
	SpooledBytes int `json:"spooled_bytes,omitempty"`
	// OldestSeconds is the age of the oldest waiting event, or 0 if none is waiting.
	OldestSeconds float64 `json:"oldest_seconds"`
	// Address is the address of the latest connection or connection attempt.
	Address string `json:"address,omitempty"`
	// LastError describes the latest failure, and LastFailure is its time.
	LastError   string    `json:"last_error,omitempty"`
	LastFailure time.Time `json:"last_failure,omitzero"`
}

// Queues reports the memory and disk space that a node's event backlogs use.
type Queues struct {
	// MemoryBytes counts an event once, however many receivers wait for it.
	MemoryBytes int64 `json:"memory_bytes"`
	MemoryLimit int64 `json:"memory_limit_bytes"`
	SpoolBytes  int64 `json:"spool_bytes"`
	// SpoolLimit is --spool-bytes, or less if free disk space is short.
	SpoolLimit int64 `json:"spool_limit_bytes"`
	// Backlogs are the 100 largest, largest first.
	Backlogs []Backlog `json:"backlogs"`
	// More is the number of backlogs that are not listed.
	More int `json:"more_backlogs,omitempty"`
}

// Backlog describes the events queued for one receiver on one node.
type Backlog struct {
	Node string `json:"node"`
	// Kind is subscriber, group, link, stream (floe sub, HTTP or NATS) or node (events for
	// the streams of another node).
	Kind string `json:"kind"`
	// Topic is the receiver's topic. It is the first topic for a stream, and empty for a node.
	Topic string `json:"topic"`
	// Receiver is a subscriber's identity, a group's name, a link's target, a stream's number or a node's id.
	Receiver string `json:"receiver"`
	// Name and Address identify the client of a stream, and Address also a subscriber or a link. They may be empty.
	Name    string `json:"name,omitempty"`
	Address string `json:"address,omitempty"`
	Events  int    `json:"events"`
	// Bytes is the size of the events, with 64 added for each.
	Bytes int `json:"bytes"`
	// SpooledBytes is the part of Bytes that is on disk.
	SpooledBytes int `json:"spooled_bytes"`
	// OldestSeconds is how long the oldest event has been waiting.
	OldestSeconds float64 `json:"oldest_seconds"`
}

// Traffic holds the responding node's event counters since it started. Compute rates from two successive responses.
type Traffic struct {
	// Node is the id of the responding node.
	Node string `json:"node"`
	// Topics lists the topics that have received an event, sorted by name.
	Topics []TopicTraffic `json:"topics"`
}

// TopicTraffic holds the counters of one topic.
type TopicTraffic struct {
	Name string `json:"name"`
	// Published counts the events published on the topic at this node. Arrived counts those that came over links from
	// outside the cluster, or as RMR messages.
	Published uint64 `json:"published"`
	Arrived   uint64 `json:"arrived"`
	// Linked is set only in [Top]. It counts the events that came over links within the cluster. For a
	// caller with a grant, it covers only the existing links from topics that the caller may see.
	Linked uint64 `json:"linked,omitempty"`
	// Offered, Delivered, Dropped and Queued are summed over subscribers and links that leave the cluster, including
	// former ones.
	Offered   uint64 `json:"offered"`
	Delivered uint64 `json:"delivered"`
	Dropped   uint64 `json:"dropped"`
	Queued    uint64 `json:"queued"`
	// Failing is the number of those receivers whose state is retrying; see Figures.
	Failing int `json:"failing"`
	// FailingGroups is the part of Failing that are durable queue groups. The rest are currently unreachable.
	FailingGroups int `json:"failing_groups,omitempty"`
	// Links lists the links that have forwarded an event.
	Links []LinkTraffic `json:"links,omitempty"`
	// MoreLinks is set in [Top] if Links may omit some of those.
	MoreLinks bool `json:"more_links,omitempty"`
	// Recent is set in [Top]. It estimates the events of the last 2 to 4 s, including those over links, and ranks the topics.
	Recent uint64 `json:"recent,omitempty"`
	// Partial is set in [Top] if the counters lack the part of one of its nodes, so that they yield no rate.
	Partial bool `json:"partial,omitempty"`
}

// Counts returns the counters of the topic's receivers.
func (t TopicTraffic) Counts() Counts {
	return Counts{Offered: t.Offered, Delivered: t.Delivered, Dropped: t.Dropped, Queued: t.Queued}
}

// LinkTraffic holds the counter of one link.
type LinkTraffic struct {
	// To and Remote name the target as [Link] does.
	To     string `json:"to"`
	Remote string `json:"remote,omitempty"`
	// Forwarded counts the events that the link forwarded.
	Forwarded uint64 `json:"forwarded"`
}

// TopLimit limits what each node contributes to [Top]: busy topics, other topics with a backlog, links, endpoints and routes.
const TopLimit = 1000

// WideTopLimit replaces TopLimit for the busy topics and their links if [Top.Wide] is set.
const WideTopLimit = 10 * TopLimit

// Top sums the counters of all nodes since they started. Compute rates from two successive responses.
type Top struct {
	// Node is the id of the responding node.
	Node string `json:"node"`
	// Nodes lists the nodes included in the sums, and Missing those that did not respond.
	Nodes   []string `json:"nodes"`
	Missing []string `json:"missing"`
	// Events and Messages are totals over all receivers, including removed ones.
	Events   Counts `json:"events"`
	Messages Counts `json:"messages"`
	// Published counts all events that were published, on a topic or not, or that arrived from outside the cluster.
	Published uint64 `json:"published"`
	// Subjects sums the counters of all subjects that name no topic.
	Subjects SubjectTraffic `json:"subjects"`
	// Topics holds the requested topics, those that are busiest now or were used last, and others with a backlog, sorted
	// by name.
	Topics []TopicTraffic `json:"topics"`
	// Truncated is set if Topics may omit a topic that has had events. Otherwise the counters of any other topic are 0.
	Truncated bool `json:"truncated,omitempty"`
	// CountsLinked is always true: all of Nodes count what a topic receives over links.
	CountsLinked bool `json:"counts_linked,omitempty"`
	// Wide is set if the request has asked for more topics.
	Wide bool `json:"wide,omitempty"`
	// Endpoints holds the destinations of RMR messages. Routes holds the busiest routes of each node, sorted by message
	// type and subscription id.
	Endpoints []EndpointTraffic `json:"endpoints"`
	Routes    []RouteTraffic    `json:"routes"`
}

// SubjectTraffic holds the counters of subjects that name no topic.
type SubjectTraffic struct {
	Published uint64 `json:"published"`
	Counts
}

// RouteTraffic counts the messages that nodes forwarded by the routes of one message type and subscription id. Messages
// that applications send to each other directly are not counted.
type RouteTraffic struct {
	MType int32 `json:"mtype"`
	// SubID is -1 for entries without a subscription id.
	SubID int32 `json:"subid"`
	// Messages counts each message once, regardless of the number of copies.
	Messages uint64 `json:"messages"`
}

// Counts holds delivery counters. An event or message counts once for each receiver.
type Counts struct {
	Offered   uint64 `json:"offered"`
	Delivered uint64 `json:"delivered"`
	Dropped   uint64 `json:"dropped"`
	Queued    uint64 `json:"queued"`
}

// EndpointTraffic holds the counters of one endpoint of the route table.
type EndpointTraffic struct {
	Name string `json:"name"`
	Counts
	// Dead is true if at least one node skips this endpoint when it chooses from a group.
	Dead bool `json:"dead,omitempty"`
}

// PeerConnections counts the connections from one IP address to one listener.
type PeerConnections struct {
	Listener string `json:"listener"`
	// Peer is the remote IP address, or "others" for the sum of all addresses that are not tracked individually.
	Peer string `json:"peer"`
	Open int    `json:"open"`
	// Accepted, Received and Sent count connections and bytes since the node last began to track the address.
	Accepted uint64 `json:"accepted"`
	Received uint64 `json:"received_bytes"`
	Sent     uint64 `json:"sent_bytes"`
}

// NodeReport is one node's contribution to [Status].
type NodeReport struct {
	ID string `json:"id"`
	// Answers is false if the node did not respond. The other fields then hold only what other nodes know about it.
	Answers bool   `json:"answers"`
	Role    string `json:"role"`
	Address string `json:"address"`
	Version string `json:"version"`
	// AppliedIndex is the last Raft index that the node applied. Lag is the number of entries by which it trails the
	// most advanced responding node.
	AppliedIndex uint64 `json:"applied_index"`
	Lag          uint64 `json:"lag"`
	// ContactAge is the number of seconds since the last contact with the leader, or -1 if there was none.
	ContactAge float64 `json:"contact_age_seconds"`
	// DiskFree and DiskReserve are in bytes. The node rejects changes while its free space is below the reserve.
	DiskFree    uint64 `json:"disk_free_bytes"`
	DiskReserve uint64 `json:"disk_reserve_bytes"`
	// Connections counts open connections by listener.
	Connections map[string]int `json:"connections"`
	// Peers breaks the open connections down by listener and remote address, limited to the 100 largest entries.
	Peers         []PeerConnections `json:"connections_by_peer,omitempty"`
	Events        Counts            `json:"events"`
	Messages      Counts            `json:"messages"`
	UptimeSeconds float64           `json:"uptime_seconds"`
	Draining      bool              `json:"draining,omitempty"`
	// Time is the node's clock when it made the report.
	Time time.Time `json:"time,omitzero"`
	// Queues reports the node's event backlogs.
	Queues *Queues `json:"queues,omitempty"`
	// Problems lists the node's problems in human-readable form.
	Problems []string `json:"problems"`
	// Warnings lists the node's warnings. docs/reference/alerts.md lists the kinds by their codes.
	Warnings []string `json:"warnings,omitempty"`
	// Findings holds the node's problems and warnings with their codes.
	Findings []StatusFinding `json:"findings,omitempty"`
}

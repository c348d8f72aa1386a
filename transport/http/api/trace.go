package api

import (
	"time"
)

// TopicTrace predicts how the responding node would deliver an event.
type TopicTrace struct {
	Topic string `json:"topic"`
	// Cost is the event's cost, and Node is the node that would deliver it.
	Cost int32  `json:"cost"`
	Node string `json:"node"`
	// Receivers are the subscribers and links that would receive the event, including the subscribers of linked topics.
	Receivers []TraceReceiver `json:"receivers"`
	// Links are the topic's links.
	Links []TraceLink `json:"links"`
	// Incoming are the links that lead to the topic.
	Incoming []IncomingLink `json:"incoming,omitempty"`
	// Clients lists up to 20 of the NATS and HTTP clients, on any node, that subscribe to the topic itself.
	Clients []Client `json:"clients,omitempty"`
	// NoTopic is true if Topic is a subject without a topic, which only Clients receive.
	NoTopic bool `json:"no_topic,omitempty"`
	// Native lists the connection-scoped subscribers of the topics that the event would reach.
	Native []TraceNative `json:"native"`
	// Why is a human-readable explanation, one step per line.
	Why []string `json:"why"`
}

// TraceLink is a link of the traced topic. Passes is true if it forwards the event.
type TraceLink struct {
	To     string `json:"to"`
	Remote string `json:"remote,omitempty"`
	Cost   int32  `json:"cost"`
	Passes bool   `json:"passes"`
}

// IncomingLink is a link that leads to a topic of this cluster.
type IncomingLink struct {
	// From is the source's display name: NAME for a local topic, and CLUSTER/NAME for a topic of another floe cluster.
	From string `json:"from"`
	To   string `json:"to"`
	Cost int32  `json:"cost"`
	// Cluster is set for a link from another cluster: to the name under which that is registered here, or else to the
	// cluster name in its certificates, or else to its id.
	Cluster string `json:"cluster,omitempty"`
	// Principal is the name of that cluster in grants, if it sends over TLS.
	Principal string `json:"principal,omitempty"`
	// Denied is true if the link's events wait at its sender, which lacks publish on the target.
	Denied bool `json:"denied,omitempty"`
}

// TraceReceiver is a subscriber or link that would receive the event.
type TraceReceiver struct {
	// Topic is the subscriber's topic, or the display name of the link's target.
	Topic string `json:"topic"`
	// Identity is the subscriber's Ice identity. It is empty for a link that leaves the graph.
	Identity string `json:"identity,omitempty"`
	// Group is set if the receiver is a durable queue group.
	Group string `json:"group,omitempty"`
	// Figures holds the responding node's stats for this receiver.
	*Figures
}

// TraceNative reports that a node has connection-scoped ("native") subscribers to a topic: clients of floe sub, HTTP or
// NATS. Their number is known only for the responding node.
type TraceNative struct {
	Topic       string `json:"topic"`
	Node        string `json:"node"`
	Subscribers int    `json:"subscribers,omitempty"`
}

// TraceLine is one line of a live trace of events or messages. The first line names the nodes. Each later line gives
// the outcome of one event or message, reports missed ones or a change of the nodes, or is an empty heartbeat.
type TraceLine struct {
	// Tracing is the id of the node that collects the lines. It is set only in the first line.
	Tracing string `json:"tracing,omitempty"`
	// Coverage lists all nodes in the first line, and later those on which the trace has stopped or started.
	Coverage *TraceCoverage `json:"coverage,omitempty"`
	// Node is the node that Event, Message and Missed refer to.
	Node    string        `json:"node,omitempty"`
	Event   *EventTrace   `json:"event,omitempty"`
	Message *MessageTrace `json:"message,omitempty"`
	// Missed is the number of events or messages that arrived too fast to be traced.
	Missed uint64 `json:"missed,omitempty"`
	// Gap explains why an unknown number of events or messages were not traced. The Go client sets it after a failover.
	Gap string `json:"gap,omitempty"`
	// Ended is set in the last line, to the limit that was reached: count or time.
	Ended string `json:"ended,omitempty"`
	// Error is set in the last line if the trace fails.
	Error *Error `json:"error,omitempty"`
}

// TraceCoverage reports on which nodes a live trace runs.
type TraceCoverage struct {
	Traced   []string       `json:"traced,omitempty"`
	Untraced []UntracedNode `json:"untraced,omitempty"`
}

// UntracedNode is a node whose traffic a live trace does not see, with a human-readable reason.
type UntracedNode struct {
	Node string `json:"node"`
	Why  string `json:"why"`
}

// EventTrace is the outcome of an event that arrived on a topic.
type EventTrace struct {
	Topic string `json:"topic"`
	// Node is the node at which the event arrived. Time is from that node's clock.
	Node string    `json:"node"`
	Time time.Time `json:"time"`
	// Came is how the event arrived: published, link (over a link from outside the cluster), message (as an RMR
	// message) or subscriber (addressed to a single subscriber).
	Came      string `json:"came"`
	Operation string `json:"operation"`
	// Size is the event's encoded size in bytes.
	Size int   `json:"size"`
	Cost int32 `json:"cost"`
	// Receivers are the subscribers and links that the event was offered to.
	Receivers []ReceiverOutcome `json:"receivers"`
	// MoreReceivers is the number of receivers that are not listed.
	MoreReceivers int `json:"more_receivers,omitempty"`
	// Links are the topic's links. It is empty if the event may not cross links.
	Links []TraceLink `json:"links"`
	// Native lists the connection-scoped subscribers of the topics that the event reached.
	Native []TraceNative `json:"native"`
	// Why is a human-readable explanation, one step per line.
	Why []string `json:"why"`
}

// ReceiverOutcome is the outcome of an event at one subscriber or link.
type ReceiverOutcome struct {
	// Topic is the subscriber's topic, or the display name of the link's target.
	Topic string `json:"topic"`
	// Identity is the subscriber's Ice identity. It is empty for a link that leaves the graph.
	Identity string `json:"identity,omitempty"`
	// Group is set if the receiver is a durable queue group.
	Group string `json:"group,omitempty"`
	Outcome
}

// Outcome is the result of delivering an event or message to one receiver, as known two seconds after it arrived.
type Outcome struct {
	// Outcome is one of: delivered; dropped; delivered_or_dropped (part of the batch in flight was dropped); waiting
	// (still queued); sent (in flight, or sent with an unknown result); gone (the subscriber had been removed); nobody
	// (no endpoint of the group was eligible).
	Outcome string `json:"outcome"`
	// QueuedBefore is the number of items that were waiting or in flight ahead of this one.
	QueuedBefore uint64 `json:"queued_before"`
	// MadeRoom is the number of older items that were dropped from the full queue to admit this one.
	MadeRoom uint64 `json:"made_room,omitempty"`
	// Delivered counts the items delivered while this one was in flight, possibly including it. Dropped counts those
	// dropped in the same period, by reason.
	Delivered uint64            `json:"delivered"`
	Dropped   map[string]uint64 `json:"dropped,omitempty"`
	// State is the state of a subscriber or link, as in Figures.
	State string `json:"state,omitempty"`
	// LastError describes the receiver's latest failure.
	LastError string `json:"last_error,omitempty"`
}

// MessageFilter selects the messages of a live trace.
type MessageFilter struct {
	// MType and SubID match any message if nil.
	MType, SubID *int32
	// MEID and Sender match any message if empty. Sender is compared with the message's source, its source address and
	// the name of the application that uses either.
	MEID, Sender string
}

// MessageTrace is the outcome of an RMR message that arrived at a node.
type MessageTrace struct {
	// Node is the node at which the message arrived. Time is from that node's clock.
	Node string    `json:"node"`
	Time time.Time `json:"time"`
	// Came is how the message arrived: sent (by an application), event (converted from a topic's event) or answer (a
	// reply on a connection that this node opened).
	Came  string `json:"came"`
	MType int32  `json:"mtype"`
	SubID int32  `json:"subid"`
	MEID  string `json:"meid,omitempty"`
	// Source is the sender named in the message's header, App the application that uses that name, and Peer the remote
	// address of the connection.
	Source string `json:"source"`
	App    string `json:"app,omitempty"`
	Peer   string `json:"peer,omitempty"`
	// Size is the message's size in bytes.
	Size int `json:"size"`
	// Record is the matching route table record, if any. Owner is the MEID's owner, if the message was routed by MEID.
	Record string `json:"record,omitempty"`
	Owner  string `json:"owner,omitempty"`
	// Reason is set if the message had no destination: no_entry, unknown_meid, dead_endpoint, no_sender or not_allowed.
	// It is no_topic or too_large if all destinations were topics and no event was published.
	Reason string `json:"reason,omitempty"`
	// Ours is true for an alarm or health check that had no route, and that floe handled itself.
	Ours bool `json:"ours,omitempty"`
	// Copies holds the outcome for each endpoint group of the route.
	Copies []MessageCopy `json:"copies"`
	// Why is a human-readable explanation, one step per line.
	Why []string `json:"why"`
}

// MessageCopy is the outcome of one copy of a message.
type MessageCopy struct {
	// Group lists the endpoints from which one was chosen. It is empty for a message routed by MEID, and for a reply.
	Group []string `json:"group,omitempty"`
	// To is the chosen endpoint, as named in the route table, or empty if none was chosen.
	To string `json:"to,omitempty"`
	// PassedOver lists the endpoints that the node avoided. It includes To if there was no better choice.
	PassedOver []PassedOver `json:"passed_over,omitempty"`
	Outcome
}

// PassedOver is an endpoint that a node avoided, with the reason.
type PassedOver struct {
	Endpoint string `json:"endpoint"`
	Why      string `json:"why"`
}

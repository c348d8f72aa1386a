package api

import "time"

// Client is a connection to one node, or an Ice subscriber or durable queue group, which all nodes serve.
type Client struct {
	// ID is NODE/KIND-NUMBER, ice-subscriber-SERIAL or group-SERIAL. A node starts its numbers again when it restarts.
	ID string `json:"id"`
	// Protocol is nats, http, ice or rmr. It is group for a durable queue group, whose workers are nats clients.
	Protocol string `json:"protocol"`
	// Kind is connection, stream (HTTP), subscriber (Ice), group, endpoint (a destination of relayed RMR messages) or
	// control (an RMR connection for route tables).
	Kind string `json:"kind"`
	// Node is the client's node. For an Ice subscriber or a group, whose counters are sums over all nodes, it is the node
	// with the largest backlog, or else with the most deliveries.
	Node    string `json:"node"`
	Address string `json:"address"`
	// Name and Library are what the client claims about itself. An Ice subscriber's name is its identity.
	Name    string `json:"name"`
	Library string `json:"library,omitempty"`
	// Principal names the client's credentials, such as token:NAME. It is empty for an anonymous client.
	Principal string `json:"principal"`
	// Since is when the client connected, if that is known.
	Since time.Time `json:"since,omitzero"`

	// Subscriptions lists distinct topic names and subject patterns. A long list is cut short; SubscriptionCount is its
	// full length.
	Subscriptions     []string `json:"subscriptions"`
	SubscriptionCount int      `json:"subscription_count"`
	// Matching lists the subscriptions that match the request's topic or pattern, if it has one.
	Matching []string `json:"matching,omitempty"`
	// Suspended lists up to 10 further patterns, which get nothing because the client's grant no longer permits them.
	Suspended []string `json:"suspended,omitempty"`
	// QueueGroups maps a listed subscription to the queue groups in which the client has it.
	QueueGroups map[string][]string `json:"queue_groups,omitempty"`

	// Published counts the events or messages that the client sent. Delivered and Dropped count those addressed to it.
	Published uint64 `json:"published"`
	Delivered uint64 `json:"delivered"`
	Dropped   uint64 `json:"dropped"`
	// PublishRate and DeliverRate are per second, measured over a recent period of 0.5 to 15 seconds.
	PublishRate float64 `json:"publish_rate"`
	DeliverRate float64 `json:"deliver_rate"`
	// Backlog counts the events that are waiting or in flight. BacklogBytes and OldestSeconds describe those waiting.
	Backlog       uint64  `json:"backlog"`
	BacklogBytes  int64   `json:"backlog_bytes"`
	OldestSeconds float64 `json:"oldest_seconds"`
	// CountersHidden is true if the counters are 0 because they include topics outside the caller's grant. Published
	// and PublishRate are 0 for every caller with a grant.
	CountersHidden bool `json:"counters_hidden,omitempty"`
}

// Clients is one page of the cluster's clients.
type Clients struct {
	Clients []Client `json:"clients"`
	// Total counts the matching clients on all pages, and Protocols breaks that number down.
	Total     int            `json:"total"`
	Protocols map[string]int `json:"protocols"`
	// Next is the value of the parameter "after" for the next page, or empty on the last page.
	Next string `json:"next"`
	// Missing lists the nodes whose clients are left out.
	Missing []MissingNode `json:"missing"`
}

// MissingNode is a node that did not contribute to a response.
type MissingNode struct {
	Node   string `json:"node"`
	Reason string `json:"reason"`
}

// SubscriberCounts holds the numbers of subscribers in the whole cluster.
type SubscriberCounts struct {
	// Topics is sorted by name.
	Topics []SubscriberCount `json:"topics"`
	// Missing lists the nodes whose NATS and HTTP subscribers are not counted.
	Missing []MissingNode `json:"missing"`
}

// SubscriberCount counts the clients that subscribe to a topic, by name or by pattern. Links are not counted.
type SubscriberCount struct {
	Name        string         `json:"name"`
	Subscribers int            `json:"subscribers"`
	Protocols   map[string]int `json:"protocols"`
}

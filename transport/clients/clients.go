// Package clients defines how a protocol adapter describes its clients to operators. Each adapter has a method Clients
// that returns a [Client] for each of its connections. The node filters, sorts and pages them without knowing their
// protocols.
//
// A Client reads state that its adapter keeps anyway, and only when it is called. Forwarding does no work for it,
// except to publish a counter once per read from a socket.
package clients

import (
	"strconv"
	"time"
)

// Client is one client of this node. Its methods are safe for concurrent use, even after it has disconnected.
type Client interface {
	ID() ID
	Info() Info
	Usage() Usage
	// Subscriptions returns, in any order, what the client has subscribed to, within its grant.
	Subscriptions() []Subscription
	// Disconnect starts to close the connection, and does not wait. The client may connect again.
	Disconnect()
}

// Kind is the protocol of a client, followed by a hyphen and its role if it is not an ordinary accepted connection.
type Kind string

// The kinds of client.
const (
	NATS Kind = "nats"
	HTTP Kind = "http"
	Ice  Kind = "ice"
	// IceSubscriber is a subscription in the replicated state. Every node calls it, and has a queue for it.
	IceSubscriber Kind = "ice-subscriber"
	// Group is a durable queue group. Like an IceSubscriber, it has a queue on every node.
	Group Kind = "group"
	RMR   Kind = "rmr"
	// RMREndpoint is a destination that this node dials to relay messages.
	RMREndpoint Kind = "rmr-endpoint"
	// RMRControl is a connection on which an RMR application receives route tables.
	RMRControl Kind = "rmr-control"
)

// ID identifies a client on its node. It is not reused while the node runs.
type ID struct {
	Kind   Kind
	Number uint64
}

// String returns the id in the form nats-2.
func (id ID) String() string { return string(id.Kind) + "-" + strconv.FormatUint(id.Number, 10) }

// Info says who a client is. Any field may be empty.
type Info struct {
	Address string
	// Name and Library are what the client claims about itself.
	Name, Library string
	// Principal names its verified credentials, such as token:NAME.
	Principal string
	Since     time.Time
	// Suspended lists the patterns of the subscriptions that get nothing, because the grant no longer permits them.
	Suspended []string
}

// Usage holds a client's counters of events or messages.
type Usage struct {
	// Published counts what the client sent. Delivered, Dropped and Backlog count what was addressed to it.
	Published, Delivered, Dropped, Backlog uint64
	BacklogBytes                           int64
	// Oldest is the age of the backlog, if that is known.
	Oldest time.Duration
}

// Subscription is one subscription of a client.
type Subscription struct {
	// Pattern is a valid subject pattern. For a subscription to a topic, it is the topic's subject.
	Pattern string
	// ByName is set if the client named a topic, which is then shown in place of the pattern.
	ByName bool
	// Group is the queue group, if any.
	Group string
}

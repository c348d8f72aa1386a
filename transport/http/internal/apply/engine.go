// Package apply keeps a cluster's configuration in files. It exports the state, makes the state match scripts and route
// files, and writes and applies undo files. It knows nothing of HTTP.
//
// Start reading at [Engine.Apply]. It parses the files (input.go), compares them with the state, and tries the resulting
// ops on a copy (plan.go). A dry run stops there, so it gives the verdict of a real apply (consent.go). If the
// history could not revert the change, the client first gets an undo file (undo.go). Only then are the ops proposed.
package apply

import (
	"context"

	"floe/fsm"
	"floe/routing"
	"floe/topics"
	"floe/topics/access"
	"floe/transport/http/api"
	"floe/transport/http/internal/imported"
	"floe/transport/http/internal/linktarget"
	"floe/transport/http/transient"
)

// Engine applies the files of one caller.
type Engine struct {
	State    State
	Observer Observer
	Clusters Clusters
	// ProbeIceLink finds out where an Ice link leads before a file converts or doubles it.
	ProbeIceLink linktarget.Probe
	// RouteOptions returns the node's options for parsing route files.
	RouteOptions func(*fsm.View) routing.Options
	// WireError converts an error to the form that the client receives.
	WireError func(error) *api.Error
	// Transient is set if the node forgets its state.
	Transient *transient.Service
}

// State reads and changes the replicated state on behalf of the caller.
type State interface {
	imported.State
	// Read performs a linearizable read. It returns the complete state, and the caller's current access.
	Read(ctx context.Context) (*fsm.View, Caller, error)
	// LoadRoutes commits an update, which may be larger than a log entry.
	LoadRoutes(ctx context.Context, u routing.Update, condition fsm.Condition) (fsm.Result, error)
}

// Caller is the access of the client that sent the files.
type Caller struct {
	// Permissions are nil if no grant limits the caller.
	Permissions *access.Permissions
	// Administrator is nil unless the caller may read and change grants.
	Administrator *fsm.Requester
	// MayContact is set if the caller may make the node contact other clusters.
	MayContact bool
}

// Observer supplies what only running nodes know.
type Observer interface {
	// Harm returns the losses, risks and gains of a change between two complete states.
	Harm(ctx context.Context, before, after *fsm.View) api.Plan
	// Subscribed returns the NATS and HTTP clients that subscribe to topics by name, and the links from other clusters.
	Subscribed(ctx context.Context) Subscribed
	// CutOff describes the connections and the links from other clusters that lose access in a change between two complete
	// states, the RMR applications that get no more routes, and the publishers that get no more receipts. gaps says why
	// there may be more.
	CutOff(ctx context.Context, before, after *fsm.View) (clients, gaps []string)
	// MayUseJSON describes connected NATS and HTTP clients. A node does not report which of them convert events.
	MayUseJSON(ctx context.Context) []string
	// GrantChecker returns a function that warns if a grant in v seems mistyped.
	GrantChecker(ctx context.Context, v *fsm.View) func(access.Grant) []string
}

// Subscribed is the result of [Observer.Subscribed].
type Subscribed struct {
	// Clients describes the subscribers of each topic.
	Clients map[string][]string
	// Linked has the topics that other clusters link to.
	Linked map[string]bool
	// Gaps says why there may be more subscribers, such as a node that does not respond.
	Gaps []string
}

// Clusters queries other clusters.
type Clusters interface {
	linktarget.Finder
	// Discover contacts peer addresses to learn which cluster they belong to.
	Discover(ctx context.Context, name string, addresses []string) (fsm.Peer, error)
	// TopicOf is like Topic, for a cluster that need not be registered yet.
	TopicOf(ctx context.Context, peer fsm.Peer, topic string) (topics.Remote, error)
}

package nbi

import (
	"cmp"
	"context"
	"net/http"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/presence"
	"floe/fsm"
	"floe/transport/resolve"
	"floe/transport/standing"
)

// Cluster is the part of the cluster that this adapter needs. *cluster.Node implements it.
type Cluster interface {
	// View returns the local replica's current state.
	View() *fsm.View
	// Changed returns a channel that is closed at the next change. Call it before View, so as not to miss one.
	Changed() <-chan struct{}
	// Propose returns once the change is visible in View, or has failed.
	Propose(ctx context.Context, op fsm.Op, from string) (fsm.Result, error)
}

// Config configures a [Server].
type Config struct {
	// Cluster is required.
	Cluster Cluster
	// Ready returns nil once the node has caught up with a leader, and otherwise the reason. If Ready is nil, the node
	// is always ready.
	Ready func() error
	// Standing decides which requests the node serves. If it is nil, the node serves all.
	Standing standing.Source
	// XApps fetches appmgr's complete list after each notification. If it is nil, only the content of the notification
	// is applied.
	XApps XApps
	// Reachable is like [SourcesConfig.Reachable]. An undeployed xApp that appmgr still lists stays only if it is
	// running. If Reachable is nil, it always stays.
	Reachable func(ctx context.Context, endpoint string) bool
	// AwaitE2Ts returns once the connected E2Ts have a table version, or ctx is done. If it is nil, the response to a
	// subscription does not wait for them.
	AwaitE2Ts func(ctx context.Context, version uint64)
	// Unreachable returns the RMR applications that the route manager has dialed in vain. If it is nil, ?wait=applied also
	// waits for replicas that have vanished.
	Unreachable func(ctx context.Context) []string
	// MayStayAway reports whether an application need not return, so that ?wait=applied skips it while it is unreachable. It
	// may be nil.
	MayStayAway func(*fsm.View, fsm.App) bool
	// CommitWithin limits how long a request waits for its commit. The default is 1.8 s, because submgr waits 2 s and
	// does not retry.
	CommitWithin time.Duration
	// AppliedWithin is the default timeout of ?wait=applied (10 s).
	AppliedWithin time.Duration
	// Hosts are the Host header values that a loopback listener accepts besides localhost. "*" accepts all.
	Hosts []string
	// Connections and PerAddress limit the connections in all ([MaxConns]) and from one non-loopback address (256).
	Connections, PerAddress int
	// Log receives messages for the operator. It may be nil.
	Log hclog.Logger
}

// XApps fetches appmgr's list of xApps and commits it. *[Sources] implements it.
type XApps interface {
	PullXApps(ctx context.Context) error
}

func (c Config) withDefaults() Config {
	c.CommitWithin = cmp.Or(c.CommitWithin, 1800*time.Millisecond)
	c.AppliedWithin = cmp.Or(c.AppliedWithin, 10*time.Second)
	c.Standing = cmp.Or[standing.Source](c.Standing, standing.Fixed{})
	if c.Ready == nil {
		c.Ready = func() error { return nil }
	}
	if c.Log == nil {
		c.Log = hclog.NewNullLogger()
	}
	return c
}

// URLs are the addresses of the RIC's managers. Empty ones are not polled.
type URLs struct {
	// XApps is appmgr's list of xApps, such as http://HOST:8080/ric/v1/xapps (XMURL in rtmgr's configuration).
	XApps string
	// E2Ts is e2mgr's list of E2Ts, such as http://HOST:3800/v1/e2t/list (E2MURL).
	E2Ts string
	// Subscriptions is submgr's list, such as http://HOST:8088/ric/v1/subscriptions.
	Subscriptions string
	// Hooks is where web hooks are registered with appmgr, such as http://HOST:8080/ric/v1/subscriptions. It is used
	// only if Target is set too.
	Hooks string
	// Target is the URL that appmgr should notify. It must be a stable address of this adapter, such as
	// http://VIRTUAL-IP:3800/ric/v1/handles/xapp-handle/.
	Target string
}

// SourcesConfig configures which managers [Sources] polls, and how often.
type SourcesConfig struct {
	// Cluster is required.
	Cluster Cluster
	URLs    URLs
	// Leads reports whether this node is the leader; only the leader polls. If it is nil, the node always polls.
	Leads func() bool
	// LeaderChanged returns a channel that is closed when the result of Leads may have changed. It is called before
	// Leads. It may be nil.
	LeaderChanged func() <-chan struct{}
	// Reachable reports whether the application at a data endpoint is running. A running application keeps its routes
	// when a manager stops listing it. If Reachable is nil, none counts as running.
	Reachable func(ctx context.Context, endpoint string) bool
	// Presence discards what this node observed before a cut or a pause. It may be nil.
	Presence *presence.Watch
	// Expire is how long an unlisted item without routes stays in the inventory (24 h).
	Expire time.Duration
	// Every is the polling interval (one minute).
	Every time.Duration
	// Retry is the interval after a failed poll, up to 10 consecutive failures, and between the probes of an
	// application whose routes are withheld (2 s).
	Retry time.Duration
	// Confirm is the interval after a poll that found a difference (10 s).
	Confirm time.Duration
	// Timeout limits one poll (10 s).
	Timeout time.Duration
	// Client makes the requests. The default uses the proxy from the environment.
	Client *http.Client
	// Log receives messages for the operator. It may be nil.
	Log hclog.Logger
}

func (c SourcesConfig) withDefaults() SourcesConfig {
	c.Expire = cmp.Or(c.Expire, 24*time.Hour)
	c.Every = cmp.Or(c.Every, time.Minute)
	c.Retry = cmp.Or(c.Retry, 2*time.Second)
	c.Confirm = cmp.Or(c.Confirm, 10*time.Second)
	c.Timeout = cmp.Or(c.Timeout, 10*time.Second)
	if c.Leads == nil {
		c.Leads = func() bool { return true }
	}
	if c.LeaderChanged == nil {
		c.LeaderChanged = func() <-chan struct{} { return nil }
	}
	if c.Client == nil {
		c.Client = resolve.HTTPClient()
	}
	if c.Log == nil {
		c.Log = hclog.NewNullLogger()
	}
	return c
}

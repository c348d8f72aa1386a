package manager

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/presence"
	"floe/fsm"
	"floe/transport/resolve"
	"floe/transport/rmr/internal/reach"
)

// Cluster is the cluster that replicates the state. *cluster.Node implements it.
type Cluster interface {
	ID() string
	View() *fsm.View
	Changed() <-chan struct{}
	Read(ctx context.Context) (*fsm.View, error)
	Propose(ctx context.Context, op fsm.Op, from string) (fsm.Result, error)
	Call(ctx context.Context, node, method string, body []byte) ([]byte, error)
	Handle(method string, handler func(ctx context.Context, from string, body []byte) ([]byte, error))
	LeaderID() string
	IsLeader() bool
	LeaderChanged() <-chan struct{}
	Term() uint64
	// ProposeInTerm commits op only while this node is the leader of term. A leader knows only the renewals that it
	// received in its own term. A leader that was paused for a long time therefore considers all leases expired. Its
	// proposal to reassign the apps must then fail, instead of being forwarded to the new leader.
	ProposeInTerm(ctx context.Context, term uint64, op fsm.Op, from string) (fsm.Result, error)
}

// Config configures a Manager. Only Cluster is required.
type Config struct {
	Cluster Cluster
	// Member reports whether this node belongs to a cluster; nil means always. A non-member refuses requests, because
	// its table is no longer updated. An app that got the stale table would never request another.
	Member func() bool
	// AwaitStart waits until this node accepts RMR messages, and reports false if its start is aborted; nil means at once.
	AwaitStart func(ctx context.Context) bool
	// AwaitedFile describes a file for which the cluster holds back its provisional routes, or returns "", as it must if
	// they are not provisional. Only MEIDs are sent meanwhile, because a table would replace the apps' seed tables with a part
	// of the routes. It may be nil.
	AwaitedFile func(*fsm.View) string
	// Presence discards what this node observed before a cut or a pause. It may be nil.
	Presence *presence.Watch
	// Lease is how long a node may push unsolicited tables after it last renewed its lease: 1 s if zero, at least 500
	// ms, and the same on all nodes. Two election timeouts are a good value: most leases then outlast a leader change,
	// and the apps of a dead leader have a new node within 2 s.
	Lease time.Duration
	// Chunk is the size in bytes above which a table is split into several messages, for apps that use a library older
	// than release 3.8. If zero, only tables over 16 MiB are split.
	Chunk int
	// Complete sends each route change as a full table, which keeps an app's stash file usable as a seed. A full table
	// restarts round robin, and can crash a library older than release 4.9.2 while a send is waiting.
	Complete bool
	// RIC reports that this node has a RIC's configuration, which the state may not have yet. In a RIC, unregistered xApps
	// keep their seed tables.
	RIC bool
	// KnownOnly ignores the requests of all apps that are neither in the RIC inventory nor listeners, whatever their names.
	KnownOnly bool
	// Standby puts the cluster into standby at the start, unless it was ever switched or already serves apps.
	Standby bool
	// Expire is how long an app may show no sign of life before it is forgotten, 24 h if zero.
	Expire time.Duration
	// Connections limits the open accepted connections, 4096 if zero. Further ones are closed at once.
	Connections int
	// PerAddress limits those from one non-loopback address, 256 if zero.
	PerAddress int
	// Apps limits the apps that this node serves, 20 000 if zero.
	Apps int
	// Rate limits the registrations committed per second and client address, 50 if zero. Further registrations wait,
	// but their requests still get a response.
	Rate int
	// Exempt reports whether a client address is exempt from Rate. If nil, loopback addresses are.
	Exempt func(netip.Addr) bool
	// AckTimeout is how long an app may take to acknowledge a table, 10 s if zero, plus 1 s per MiB.
	AckTimeout time.Duration
	// WriteTimeout is how long a write may make no progress, 5 s if zero, plus 1 s per MiB.
	WriteTimeout time.Duration
	// Dial connects to an app. If nil, a [resolve.Dialer] is used.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Resolve looks up the host name of an app. If nil, [resolve.IP] is used.
	Resolve func(ctx context.Context, host string) ([]netip.Addr, error)
	// Observer is the node's observer of reachability. If nil, the Manager has its own, which uses Dial.
	Observer *reach.Observer
	// DialTimeout limits connecting to one address of an app, 3 s if zero.
	DialTimeout time.Duration
	// Late is how long a table from another node, or from a broken connection, may stay in the network, 3 s if zero.
	Late time.Duration
	// Redial is the longest interval between attempts to reach an app, including the time to dial, 10 s if zero.
	Redial time.Duration
	// DeltaTimeout is how long an app may take to acknowledge its first route delta before it gets full tables instead,
	// 750 ms if zero.
	DeltaTimeout time.Duration
	// PendingDir is where registrations are stored until they are committed. It is
	// created when needed. If empty, they are kept in memory only.
	PendingDir string
	// Log receives messages for the operator. If nil, they are discarded.
	Log hclog.Logger

	// sendQueue is the kernel's, unless a test with an in-memory network replaces it.
	sendQueue sendQueue
}

func (c Config) withDefaults() Config {
	c.Lease = max(cmp.Or(c.Lease, time.Second), minLease)
	c.Expire = cmp.Or(c.Expire, 24*time.Hour)
	c.Connections = cmp.Or(c.Connections, 4096)
	c.Apps = cmp.Or(c.Apps, fsm.MaxApps)
	c.Rate = cmp.Or(c.Rate, 50)
	c.AckTimeout = cmp.Or(c.AckTimeout, 10*time.Second)
	c.WriteTimeout = cmp.Or(c.WriteTimeout, 5*time.Second)
	c.DialTimeout = cmp.Or(c.DialTimeout, 3*time.Second)
	c.Redial = cmp.Or(c.Redial, 10*time.Second)
	c.DeltaTimeout = cmp.Or(c.DeltaTimeout, 750*time.Millisecond)
	c.Late = cmp.Or(c.Late, 3*time.Second)
	if c.Member == nil {
		c.Member = func() bool { return true }
	}
	if c.AwaitStart == nil {
		c.AwaitStart = func(context.Context) bool { return true }
	}
	if c.AwaitedFile == nil {
		c.AwaitedFile = func(*fsm.View) string { return "" }
	}
	if c.Dial == nil {
		c.Dial = new(resolve.Dialer).DialContext
	}
	if c.Resolve == nil {
		c.Resolve = resolve.IP
	}
	if c.Observer == nil {
		c.Observer = &reach.Observer{Dial: c.Dial}
	}
	if c.sendQueue == nil {
		c.sendQueue = kernelQueue{}
	}
	if c.Exempt == nil {
		c.Exempt = netip.Addr.IsLoopback
	}
	if c.Log == nil {
		c.Log = hclog.NewNullLogger()
	}
	return c
}

const minLease = 500 * time.Millisecond

// ownLease is the duration of the lease that a leader grants itself. Unlike a follower's lease, it need not outlast an
// election. Keeping it short speeds up failover, because the next leader has to wait for it to expire.
func (c *Config) ownLease() time.Duration { return max(c.Lease/2, minLease) }

// withMargin returns how long the leader waits for a lease to expire. The margin allows for clock drift.
func withMargin(lease time.Duration) time.Duration { return lease + max(lease/5, 100*time.Millisecond) }

// scaledBySize extends a timeout by about 1 s per MiB.
func scaledBySize(limit time.Duration, bytes int) time.Duration {
	return limit + time.Duration(bytes>>10)*time.Millisecond
}

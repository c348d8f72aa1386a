package http

import (
	"context"
	"crypto/tls"
	"net"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"floe/fsm"
	"floe/routing/derive"
	"floe/topics"
	"floe/topics/access"
	"floe/transport/certs"
	"floe/transport/clients"
	"floe/transport/delivery"
	"floe/transport/federation"
	"floe/transport/http/api"
	"floe/transport/http/top"
	"floe/transport/http/transient"
	"floe/transport/ice/proto"
	"floe/transport/internal/failed"
	"floe/transport/latest"
	"floe/transport/standing"
	"floe/transport/typed"
)

// Cluster gives access to the replicated state, and keeps the audit log of its changes.
type Cluster interface {
	View() *fsm.View
	// Changed returns a channel that is closed when the View next changes.
	Changed() <-chan struct{}
	Propose(ctx context.Context, op fsm.Op, from string) (fsm.Result, error)
	Read(ctx context.Context) (*fsm.View, error)
	// ProposeEach proposes ops in order; see [cluster.Node.ProposeEach].
	ProposeEach(ctx context.Context, ops []fsm.Op, from string) ([]fsm.Result, []error)
	// RecordFailure logs a change that failed before it was proposed. The Cluster logs its proposals by itself.
	RecordFailure(op fsm.Op, from string, begun time.Time, err error)
}

// Nodes gives access to membership. Members, Status, Ready and ContactAge must return promptly, even without a leader.
type Nodes interface {
	ID() string
	Members(ctx context.Context) []api.Member
	Status(ctx context.Context) api.Status
	// Ready returns nil if this node has caught up with a leader, and otherwise the reason.
	Ready() error
	// ContactAge returns the time since the last contact with the leader: 0 on the leader, negative if there was none.
	ContactAge() time.Duration
	// In the following methods, from identifies the client for logs and the history.
	Join(ctx context.Context, addresses []string, token, from string) error
	Leave(ctx context.Context, from string) error
	Remove(ctx context.Context, id string, force bool, from string) error
	Transfer(ctx context.Context, id, from string) error
	Drain(ctx context.Context, undo bool, from string) error
	// Keys lists the gossip encryption keys by id. ChangeKeys changes them on all nodes.
	Keys(ctx context.Context) api.Keys
	ChangeKeys(ctx context.Context, c api.KeyChange) error
}

// Events publishes events and opens connection-scoped subscriptions, which the API calls "native". Its errors are
// *api.Error values or those of [Cluster].
type Events interface {
	Publish(ctx context.Context, p api.Publish) error
	// Subscribe returns once events from any node will reach the stream. It waits only briefly for unresponsive nodes.
	Subscribe(ctx context.Context, topics []string) (Stream, error)
}

// Stream is a subscription that lasts as long as its connection.
type Stream interface {
	// Next returns the next line, or ctx's error. Its event is valid until the next call, and its maps and slices are shared.
	Next(ctx context.Context) (api.Event, error)
	// Poll is like Next, but reports false instead of waiting. It lets the queued lines be written together.
	Poll() (api.Event, bool)
	// Buffered reports whether the next line was already queued when the last one was returned. It may always be false.
	Buffered() bool
	// Stop makes Next return io.EOF after the events that are queued now, and returns [api.StoppedStream.Total].
	Stop() (total uint64)
	// Identify names the stream's backlog in the status and the log, and returns its number there.
	Identify(name, address string) (number uint64)
	// Usage and Subscriptions describe the stream in the list of clients.
	Usage() clients.Usage
	Subscriptions() []clients.Subscription
	// ReportDisconnect lets the status list the stream's backlog as lost.
	ReportDisconnect(tooSlow bool)
	Close()
}

// Patterns opens connection-scoped subscriptions by subject pattern.
type Patterns interface {
	// Follow is like [Events.Subscribe]. The stream carries only the subjects that p permits.
	Follow(ctx context.Context, patterns []string, p *access.Permissions) (PatternStream, error)
}

// PatternStream is a [Stream] of the subjects that match some patterns.
type PatternStream interface {
	Stream
	// Limit applies a changed grant. It may be called while Next runs.
	Limit(p *access.Permissions)
}

// Clusters queries other floe clusters. *federation.Federation implements it.
type Clusters interface {
	// Discover contacts peer addresses to learn which cluster they belong to.
	Discover(ctx context.Context, name string, addresses []string) (fsm.Peer, error)
	// Topic returns the link target for a topic of a registered cluster.
	Topic(ctx context.Context, cluster, topic string) (topics.Remote, error)
	// TopicOf is like Topic, for a cluster that need not be registered yet.
	TopicOf(ctx context.Context, peer fsm.Peer, topic string) (topics.Remote, error)
	// Replacement returns the op that points links at the successor of a cluster.
	Replacement(ctx context.Context, successor fsm.Peer) (fsm.ReplaceCluster, error)
	// Encryption reports, by cluster id, whether links are encrypted. It has its own short time limit.
	Encryption(ctx context.Context) map[string]bool
	// MessageSizeMax returns the message size limit of a cluster, or 0 if it is unknown.
	MessageSizeMax(clusterID string) int
	// Ordinary reports whether another cluster's topic is known not to be durable.
	Ordinary(ctx context.Context, topic topics.Remote) bool
	// Announce sends the changed lists of links to the other clusters at once, so that they list a link when its request
	// returns. It has its own short time limit.
	Announce(ctx context.Context)
	// Announced returns the lists of links that the other clusters have sent.
	Announced() []federation.Announcement
}

// Figures provides event delivery stats for each receiver. *delivery.Hub implements it.
type Figures interface {
	Stats() delivery.Stats
	TopicStats(topics.ID) delivery.TopicStats
}

// Settings are the values that can be changed while the node runs.
type Settings interface {
	List() []api.Setting
	// Set changes one setting. If the value is invalid, the error lists the valid ones.
	Set(s api.Setting) error
}

// Peers exchanges calls with the other nodes of the cluster. *cluster.Node implements it.
type Peers interface {
	Call(ctx context.Context, node, method string, body []byte) ([]byte, error)
	Handle(method string, serve func(ctx context.Context, from string, body []byte) ([]byte, error))
}

// Config holds the dependencies of a [Server]. Every interface, function and pointer is required, except those that an
// operator can turn off: TLS and Certificates.
type Config struct {
	Cluster  Cluster
	Nodes    Nodes
	Events   Events
	Clusters Clusters
	Settings Settings
	// Flags returns all settings that the node was started with, without secrets.
	Flags func() []api.Setting
	// Patterns serves event streams by pattern, and Clients the list of clients.
	Patterns Patterns
	Clients  Clients
	// Workers counts the members of a durable queue group on all nodes.
	Workers func(topic, group string) int
	// Converter converts typed events to and from JSON.
	Converter *typed.Converter
	// Values is the node's copy of the latest values.
	Values *latest.Store
	// Standing decides which requests the node serves.
	Standing standing.Source
	// Importing, if set, reports whether the node's start may still import IceStorm's database.
	Importing func() bool
	// Behind returns the nodes that are not known to have applied an index.
	Behind func(ctx context.Context, index uint64) []string
	// Serving returns why the node does not accept events and messages, or nil.
	Serving func() error
	// Apps reports what each RMR application was sent.
	Apps Apps
	// OldManager converts rtmgr's configuration file or getdebuginfo response to changes of the current RIC inventory,
	// now.
	OldManager func(now *derive.Facts, texts []string) (OldManager, error)
	// ExportIceStorm converts a state for an IceStorm whose adapters have the given addresses.
	ExportIceStorm func(ctx context.Context, v *fsm.View, manager, publish string) (api.IceStormExport, error)
	// FindIceTopic looks up the target of a link that has an address, and reports whether it belongs to this cluster.
	FindIceTopic func(ctx context.Context, topic *proto.Proxy) (local bool, err error)
	// ProbeIceLink reports whether the target of such a link is the topic to of another cluster. It fails if it cannot tell.
	ProbeIceLink func(ctx context.Context, topic *proto.Proxy, to topics.Remote) (same bool, err error)
	// IceLinkWarning returns the value of api.Link.Warning for a link to that topic.
	IceLinkWarning func(ctx context.Context, topic *proto.Proxy) string
	// Figures provides delivery stats.
	Figures Figures
	// Redeliver gives an event that was set aside to one recipient; see [delivery.Topic.Redeliver].
	Redeliver func(context.Context, delivery.Recipient, api.Publish) error
	// Absence returns the evidence that a subscriber is absent, or nil. Its failed events then stay in their file.
	Absence func(ctx context.Context, topic string, subscriber delivery.Recipient) error
	// Failed is the result of [delivery.Hub.FailedDir].
	Failed *failed.Dir
	// Orphans holds the backlogs of removed receivers.
	Orphans Orphans
	// Backlogs counts the events that a removal discards or moves.
	Backlogs Backlogs
	// NoJoinList is true if the node was started without --join. The response to a join then advises to add it.
	NoJoinList bool
	// Natives reports connection-scoped subscribers.
	Natives Natives
	// Endpoints reports which RMR endpoints this node avoids.
	Endpoints Endpoints
	// EventTraces and MessageTraces observe the traffic that arrives at this node.
	EventTraces   EventTraces
	MessageTraces MessageTraces
	// Peers extends traces and the requests for failed events to the other nodes.
	Peers Peers
	// Traffic collects the traffic counters of all nodes.
	Traffic top.Nodes
	// Collectors provide the node's metrics for /metrics, in addition to the Go runtime and process metrics.
	Collectors []prometheus.Collector
	// RefuseReserved rejects routes for the message types that RMR reserves for itself.
	RefuseReserved bool
	// Hosts lists the host names, besides localhost, that an unauthenticated listener accepts over loopback. "*" allows all.
	Hosts []string
	// MayScrape reports whether the metrics listener, at the local address, serves /metrics to a client. The health checks
	// answer any client. If it is nil, so does /metrics.
	MayScrape func(local, client net.Addr) bool
	// EventSizeMax is the size in bytes of the largest event that Events accepts, or 0 if unknown. It lets the server
	// reject larger requests early.
	EventSizeMax int
	// StrictCost makes traces predict a hub with delivery.Config.StrictCost.
	StrictCost bool
	// Program is floe's release version, which is recorded in backups.
	Program string
	// PeerAddress is this node's advertised peer address, which is recorded in backups. It may be empty.
	PeerAddress string
	// FindOriginal returns evidence that a backup's cluster still runs, or "". addresses are the peer addresses in the
	// backup.
	FindOriginal func(ctx context.Context, backup *fsm.View, addresses []string) string
	// Transient is set if the node forgets its state. The API then refuses restores and dry runs as Cluster refuses proposals.
	Transient *transient.Service
	// TLS, if set, makes Serve use TLS. It must verify client certificates, because the server does not do so again.
	TLS *tls.Config
	// Certificates, if set, has the CAs that must keep vouching for the certificates of open connections.
	Certificates *certs.Source
	// Principals tells which certificates and clusters exist.
	Principals Principals
	// ListCertificates lists the certificates that the cluster knows.
	ListCertificates func(context.Context, *fsm.View) api.CertificateList
	// MemberCertificates returns the certificates of the members, which the revocation of a name spares.
	MemberCertificates func(context.Context) []certs.Member
	// Log receives messages for operators.
	Log hclog.Logger
	// Audit receives a line for each request that is denied, and for each request that changes the cluster outside the
	// replicated state, with the action and its outcome.
	Audit hclog.Logger
	// Denied is told of each request that a grant denies.
	Denied func(peer string, denial error)
}

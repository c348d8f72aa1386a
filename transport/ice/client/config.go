package client

import (
	"context"
	"crypto/tls"
	"net/netip"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

// Clusters resolves the topics of other floe clusters. It also lets links keep their receiving node and follow a
// replaced cluster.
type Clusters interface {
	// LinkProxy returns the link proxy of a topic in another cluster, with the endpoints of all known nodes. It is
	// called on each reconnect. An error that wraps [ErrGone] means that the cluster responded and no longer has the
	// topic.
	LinkProxy(ctx context.Context, cluster string, id topics.ID) (proto.Proxy, error)
	// MessageSizeMax returns the message size limit of a cluster after LinkProxy, or 0 if it is unknown.
	MessageSizeMax(cluster string) int
	// Receives reports whether a running member of a cluster still receives events at hostPort. known is false if the
	// cluster cannot tell.
	Receives(ctx context.Context, cluster, hostPort string) (receives, known bool)
	// Target returns the current target of a link, or nil if the link does not exist. It must not block.
	Target(from topics.ID, serial uint64) *topics.Remote
	// GatewayAddresses returns those of [PeerPorts.LinkAddresses] that name one current node each. It must not block.
	GatewayAddresses(cluster string) []string
	// HomeFile returns the path of the file that records the receiving nodes, or "".
	HomeFile() string
}

// Config configures a [Client]. Zero values select the defaults.
type Config struct {
	// Log may be nil.
	Log hclog.Logger
	// TLS returns the configuration for the next ssl or wss connection. Without TLS or TLSFor, those connections fail.
	TLS func() *tls.Config
	// TLSFor, if set, replaces TLS and receives the endpoint's host.
	TLSFor func(host string) *tls.Config
	// Selection determines which endpoints of a proxy are tried, and in what order. With TLS or TLSFor, secure endpoints
	// come first unless the order is fixed.
	Selection Selection
	// Locator, unless it is the null proxy, resolves proxies that have no endpoints.
	Locator proto.Proxy
	// Discovery, if set, takes the calls to its locator. The client closes it.
	Discovery Discovery
	// LacksPlugin is set if Ice would load a plug-in that floe cannot. It may provide a locator, so a subscriber that needs
	// one is kept.
	LacksPlugin bool
	// Clusters, if set, resolves links to other floe clusters.
	Clusters Clusters
	// PeerPorts, if set, replaces the Ice endpoints of the clusters that accept links at their peer ports.
	PeerPorts PeerPorts
	// Locate, if set, replaces Clusters.LinkProxy, and also receives the link's source and the target's name.
	Locate func(ctx context.Context, from topics.ID, to topics.Remote) (proto.Proxy, error)
	// LastReceiver, if set, returns the host:port addresses of the node of a cluster that last received this node's events.
	LastReceiver func(ctx context.Context, cluster string) []string
	// Entrances, if set, lets links reach the clusters that are behind a shared address. It needs PeerPorts.
	Entrances Entrances
	// Listeners are the bound addresses of this node's Ice listeners. A link to another Ice server avoids them.
	Listeners []netip.AddrPort
	// Origin names this node in events it forwards to other floe clusters.
	Origin string
	// ConnectTimeout is how long to wait for an endpoint before trying the next. A call or link fails after the last
	// endpoint. The default is 5s.
	ConnectTimeout time.Duration
	// SendTimeout limits how long a subscriber may take to accept a connection, and how long a peer may go without
	// reading, without acknowledging data, or without sending a reply that is due. A subscriber may take longer to read
	// or reply while its process is alive. The default is 60s.
	SendTimeout time.Duration
	// DiscardInterval is how long the topic of an IceStorm must be missing before a link to it is removed. With 0, the
	// second such reply in a row removes it.
	DiscardInterval time.Duration
	// Timeouts replace SendTimeout in particular cases.
	Timeouts Timeouts
	// RepliedElsewhere, if set, reports whether the process of a proxy has replied to another node within the given time,
	// and how many other nodes there are.
	RepliedElsewhere func(ctx context.Context, proxy []byte, within time.Duration) (replied bool, others int)
	// Confirm, if set, has the other voters call [Client.Probe] before a subscriber's connection times out.
	Confirm delivery.Confirm
	// IdleTimeout is the time after which an idle connection is closed. The default is 60s.
	IdleTimeout time.Duration
	// FlushInterval is how long events for batch subscribers are buffered. The default is 1s.
	FlushInterval time.Duration
	// MessageSizeMax is the maximum size of a message in bytes. The default is 1 MiB.
	MessageSizeMax int
	// LinkMessageSizeMax, unless 0, is the size of the largest message that every linked IceStorm accepts.
	LinkMessageSizeMax int
	// QueueMemory is the memory budget of the queues, a part of which links may have in flight. The default is 256 MiB.
	QueueMemory int
	// Heartbeat is the time without a write after which a heartbeat is sent. The default is half of IdleTimeout.
	Heartbeat time.Duration
}

func (c Config) withDefaults() Config {
	if c.Log == nil {
		c.Log = hclog.NewNullLogger()
	}
	if c.Clusters == nil {
		c.Clusters = noClusters{}
	}
	if canEncrypt := c.TLS != nil || c.TLSFor != nil; canEncrypt && !c.Selection.Ordered {
		c.Selection.PreferSecure = true
	}
	setDefault(&c.ConnectTimeout, 5*time.Second)
	setDefault(&c.SendTimeout, time.Minute)
	setDefault(&c.IdleTimeout, time.Minute)
	setDefault(&c.Heartbeat, c.IdleTimeout/2)
	setDefault(&c.FlushInterval, time.Second)
	if c.MessageSizeMax <= 0 {
		c.MessageSizeMax = proto.DefaultMaxSize
	}
	if c.QueueMemory <= 0 {
		c.QueueMemory = delivery.DefaultMemory
	}
	return c
}

func setDefault(d *time.Duration, value time.Duration) {
	if *d <= 0 {
		*d = value
	}
}

// Package federation supports links between topics of different floe clusters. Start with [Federation].
//
// A link stores the other cluster's id and the topic's id, never an address. Before each new connection,
// [Federation.LinkProxy] requests the current address from any node of the other cluster, so links survive when nodes
// move. The replicated state (fsm.Peer) has the addresses that the operator gave, and those that the cluster last
// reported, which [Federation.Run] keeps current. One that still leads to a member is enough to find the others.
//
// Six RPCs on the peer port exchange small JSON documents: "federation.hello" returns the cluster's id and addresses,
// "federation.topic" the id of a named topic, and "federation.link" the Ice proxy that receives events for a topic id.
// "federation.links" tells a cluster which links lead to it; see [Federation.Announce]. "federation.node" reports
// whether a node still runs; see [Federation.Receives]. "federation.receiver" serves [Federation.LastReceiver].
//
// A cluster with TLS also accepts events on its peer ports and says so in each response.
// The responses arrive over mutual TLS, so a third party cannot suppress that. Other clusters receive events only at
// the endpoints of the Ice proxy; [Federation.Encryption] reports the difference.
package federation

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"al.essio.dev/pkg/shellescape"
	"golang.org/x/sync/singleflight"

	"floe/fsm"
	"floe/topics"
)

// Cluster gives access to the local cluster.
type Cluster interface {
	View() *fsm.View
	// Read returns a view that reflects every change acknowledged before the call.
	Read(ctx context.Context) (*fsm.View, error)
	// Ask sends a request to a peer address, which may belong to another cluster.
	Ask(ctx context.Context, addr, method string, body []byte) ([]byte, error)
}

// Config holds the dependencies of a [Federation].
type Config struct {
	Cluster Cluster
	// Node is this node's id.
	Node string
	// LinkProxy returns the marshalled Ice proxy (encoding 1.1) that receives events for a local topic.
	LinkProxy func(t *topics.Topic) []byte
	// CertName is the cluster name in this node's certificate. It is empty unless that protects the peer port.
	CertName string
	// MessageSizeMax is the largest message that this node accepts on a link, or 0 if that is not announced.
	MessageSizeMax int
	// Secure, if set, reports whether events to another cluster's marshalled Ice proxy would be encrypted.
	Secure func(proxy []byte) bool
	// Propose, if set, replicates the addresses of other clusters.
	Propose func(ctx context.Context, op fsm.Op, from string) (fsm.Result, error)
	// Connect, if set, waits until requests to an address have a connection, and returns how long that took to open. It
	// must give up on a silent address by itself.
	Connect func(ctx context.Context, address string) (opening time.Duration, err error)
	// Redial, if set, makes the next request to an address use a new connection.
	Redial func(address string)
	// LookupHost, if set, returns the IP addresses of a host name.
	LookupHost func(ctx context.Context, host string) ([]string, error)
	// IceAddresses, if set, returns the host:port of each Ice endpoint at which a member receives events.
	IceAddresses func(m fsm.Member) []string
	// Alive, if set, reports whether this node's failure detector considers a member alive.
	Alive func(id string) bool
	// Drained, if set, reports whether links should move from this node to another.
	Drained func() bool
	// Idle, if set, returns how long ago this node last received events from a node of another cluster.
	Idle func(sender string) (idle time.Duration, received bool)
	// Removed, if set, reports whether this node is no longer a member, although it still has its replica.
	Removed func() bool
}

// Federation queries other clusters and responds to their queries. It is safe for concurrent use.
type Federation struct {
	config  Config
	run     string             // random; see process
	surveys singleflight.Group // by cluster id
	mu      sync.Mutex
	learned map[string]remote // by cluster id
	// received holds the announcements of other clusters, by cluster id.
	received map[string]receivedAnnouncement
	// links caches the links to other clusters in the graph scanned.
	scanned *topics.Graph
	links   map[string][]AnnouncedLink
}

// remote is what this node has learned about another cluster since it started.
type remote struct {
	// responded is set once the cluster has responded to a topic request.
	responded bool
	// failed is when the last check of the cluster failed.
	failed time.Time
	// addresses are the peer addresses that the cluster last reported.
	addresses []string
	// responder is the address that last responded.
	responder string
	// hiddenAt is when only a shared address was last found to respond. It is zero if the nodes' own addresses do.
	hiddenAt time.Time
	// running is the address of the node that was last reported to run, at runningAt.
	running   string
	runningAt time.Time
	// displaced is set while the cluster's addresses lead only to another cluster.
	displaced error
	// certName is the cluster name in its certificates if it accepts links at its peer ports, and empty otherwise.
	certName string
	// secureProxy is set if its last link proxy had only encrypted endpoints.
	secureProxy bool
	// messageSizeMax is the limit that it last announced, or 0.
	messageSizeMax int
	// sent is this node's last announcement to the cluster.
	sent timedAnnouncement
}

// New returns a federation.
func New(config Config) *Federation {
	return &Federation{config: config, run: rand.Text(), learned: map[string]remote{}, received: map[string]receivedAnnouncement{}}
}

// The errors of requests to other clusters.
var (
	// ErrNoTopic means that the other cluster has no such topic.
	ErrNoTopic = errors.New("the other cluster has no such topic")
	// ErrUnreachable means that no known address of the other cluster responded.
	ErrUnreachable = errors.New("no node of the other cluster responds")
	// ErrOtherCluster means that the addresses lead to a cluster with a different id.
	ErrOtherCluster = errors.New("the addresses lead to another cluster")
)

// hello is the response to "federation.hello".
type hello struct {
	ClusterID string   `json:"cluster_id"`
	Instance  string   `json:"instance"`
	Addresses []string `json:"addresses"`
	// TLSLinks is the cluster name in the nodes' certificates, if all nodes accept links at their peer ports.
	TLSLinks string `json:"tls_links,omitempty"`
	// MessageSizeMax is the responding node's limit for a message on a link.
	MessageSizeMax int `json:"message_size_max,omitempty"`
	// Relays is set if all nodes accept relay connections. A cluster without it is too old for links.
	Relays bool `json:"relays,omitempty"`
	// Process is the responder.
	Process process `json:"process,omitzero"`
}

// topicRequest selects a topic by name or by id.
type topicRequest struct {
	ClusterID string    `json:"cluster_id"`
	Name      string    `json:"name,omitempty"`
	ID        topics.ID `json:"id,omitempty"`
	// NeedsProof is set by a sender that removes a link only if the response has Destroyed.
	NeedsProof bool `json:"needs_proof,omitempty"`
}

// response is the response to any request. Found refers to the requested topic or node.
type response struct {
	hello
	from string // the address that responded

	Found bool      `json:"found"`
	Name  string    `json:"name,omitempty"`
	ID    topics.ID `json:"id,omitempty"`
	Proxy []byte    `json:"proxy,omitempty"`
	// Destroyed is set if a missing topic is known to have been destroyed.
	Destroyed bool `json:"destroyed,omitempty"`
	// Ordinary is set if the topic is not durable.
	Ordinary bool `json:"ordinary,omitempty"`
	// Receiver is the result of [Federation.LastReceiver], and Idle that of Config.Idle.
	Receiver []string      `json:"receiver,omitempty"`
	Idle     time.Duration `json:"idle,omitempty"`
}

// Discover contacts peer addresses to learn which cluster they belong to. It returns that cluster under the given name,
// with its gateways' addresses added. It changes nothing: to register the cluster, propose fsm.SetCluster.
func (f *Federation) Discover(ctx context.Context, name string, addresses []string) (fsm.Peer, error) {
	h, failed := f.callAny(ctx, addresses, "", methodPrefix+"hello", struct{}{})
	if failed != nil {
		return fsm.Peer{}, fmt.Errorf("cluster %q: %w: %w", name, ErrUnreachable, joinFailures(failed, addresses))
	}
	peer := fsm.Peer{Name: name, ID: h.ClusterID, Instance: h.Instance, Addresses: merge(addresses), Gateways: h.gateways()}
	if err := f.checkNotCopy(ctx, peer, h.Process); err != nil {
		return fsm.Peer{}, err
	}
	return peer, nil
}

// Topic returns the link target for a topic of a registered cluster. It fails with fsm.ErrNoCluster, ErrNoTopic,
// ErrUnreachable or ErrOtherCluster.
func (f *Federation) Topic(ctx context.Context, cluster, topic string) (topics.Remote, error) {
	peer, known := f.config.Cluster.View().Cluster(cluster)
	if !known {
		command := "floe clusters add "
		if strings.HasPrefix(cluster, "-") {
			command += "-- "
		}
		return topics.Remote{}, &fsm.Refusal{Kind: fsm.ErrNoCluster, Name: cluster,
			Detail: command + shellescape.Quote(cluster) + " HOST:PORT registers it"}
	}
	return f.TopicOf(ctx, peer, topic)
}

// TopicOf is like Topic for a result of [Federation.Discover], which need not be registered.
func (f *Federation) TopicOf(ctx context.Context, peer fsm.Peer, topic string) (topics.Remote, error) {
	a, err := f.queryTopic(ctx, peer, methodPrefix+"topic", topicRequest{ClusterID: peer.ID, Name: topic})
	if err != nil {
		return topics.Remote{}, fmt.Errorf("topic %q of cluster %q: %w", topic, peer.Name, err)
	}
	return topics.Remote{Identity: Identity(peer.Name, topic), Cluster: peer.ID, Topic: a.ID}, nil
}

// Ordinary reports whether a topic of another cluster is known not to be durable.
func (f *Federation) Ordinary(ctx context.Context, topic topics.Remote) bool {
	peer, _ := clusterByID(f.config.Cluster.View(), topic.Cluster)
	a, err := f.queryTopic(ctx, peer, methodPrefix+"topic", topicRequest{ClusterID: topic.Cluster, ID: topic.Topic})
	return err == nil && a.Ordinary
}

// Identity returns the identity Ice tools show for a topic of another cluster.
func Identity(cluster, topic string) topics.Identity {
	return topics.Identity{Name: "topic." + topic, Category: cluster}
}

// MessageSizeMax returns the message size limit that a cluster announced in its last response, or 0.
func (f *Federation) MessageSizeMax(clusterID string) int { return f.remote(clusterID).messageSizeMax }

// clusterByID returns a registered cluster, with the addresses that were given under any of its names.
func clusterByID(v *fsm.View, id string) (peer fsm.Peer, known bool) {
	for _, p := range slices.Backward(v.Clusters) {
		if p.ID == id {
			p.Addresses = merge(p.Addresses, peer.Addresses)
			peer, known = p, true
		}
	}
	return peer, known
}

// queryTopic sends a topic request to any node of a cluster.
func (f *Federation) queryTopic(ctx context.Context, peer fsm.Peer, method string, q topicRequest) (response, error) {
	a, err := f.callCluster(ctx, peer, method, q)
	if err != nil {
		return a, err
	}
	if method == linkMethod && !a.Relays {
		return response{}, errOlderCluster
	}
	f.learn(a)
	if !a.Found {
		return a, ErrNoTopic
	}
	return a, nil
}

func (f *Federation) remote(clusterID string) remote {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.learned[clusterID]
}

func (f *Federation) update(clusterID string, change func(*remote)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	r := f.learned[clusterID]
	change(&r)
	f.learned[clusterID] = r
}

// learn records what a cluster reported about itself.
func (f *Federation) learn(a response) {
	secure := a.Found && f.config.Secure != nil && f.config.Secure(a.Proxy)
	f.update(a.ClusterID, func(r *remote) {
		r.responded, r.messageSizeMax = true, a.MessageSizeMax
		if len(a.Addresses) > 0 {
			r.addresses = a.gateways()
		}
		if a.Found {
			r.secureProxy = secure
		}
		if a.TLSLinks != "" && f.config.CertName != "" {
			r.certName = a.TLSLinks
		}
	})
}

// Asks reports whether method is one of the RPCs that clusters send to each other.
func Asks(method string) bool { return strings.HasPrefix(method, methodPrefix) }

// methodPrefix starts the name of every federation RPC.
const methodPrefix = "federation."

// linkMethod requests the target of an existing link.
const linkMethod = methodPrefix + "link"

// Register installs the handlers of the federation RPCs on the peer port.
func (f *Federation) Register(handle func(method string, serve func(ctx context.Context, from string, body []byte) ([]byte, error))) {
	handle(methodPrefix+"hello", func(context.Context, string, []byte) ([]byte, error) { return json.Marshal(f.hello()) })
	handle(methodPrefix+"topic", f.serveTopic)
	handle(linkMethod, f.serveLink)
	handle(nodeMethod, f.serveNode)
	handle(receiverMethod, f.serveReceiver)
	handle(announceMethod, f.serveAnnouncement)
}

func (f *Federation) hello() hello {
	if f.config.Removed != nil && f.config.Removed() {
		return hello{}
	}
	v := f.config.Cluster.View()
	h := hello{
		ClusterID: v.ClusterID, Instance: v.Graph.Instance(), Relays: true,
		TLSLinks: f.config.CertName, MessageSizeMax: f.config.MessageSizeMax,
	}
	if self, known := v.Member(f.config.Node); known {
		h.Process = process{Address: self.Address("peer"), Run: f.run}
	}
	for _, m := range Gateways(v, func(m fsm.Member) bool { return m.Address("peer") != "" }) {
		h.Addresses = append(h.Addresses, m.Address("peer"))
	}
	return h
}

// serveTopic reports whether a topic exists here, and how to reach it. Before it reports a topic as missing, it
// confirms that with a linearizable read.
func (f *Federation) serveTopic(ctx context.Context, _ string, body []byte) ([]byte, error) {
	var q topicRequest
	if err := json.Unmarshal(body, &q); err != nil {
		return nil, fmt.Errorf("decode federation request: %w", err)
	}
	a := response{hello: f.hello()}
	if q.ClusterID != "" && q.ClusterID != a.ClusterID {
		return json.Marshal(a)
	}
	t := find(f.config.Cluster.View(), q)
	if t == nil {
		v, err := f.config.Cluster.Read(ctx)
		if err != nil {
			return nil, err
		}
		t = find(v, q)
		a.Destroyed = t == nil && q.ofLink() && v.Destroyed(q.ID)
	}
	if t != nil {
		a.Found, a.Name, a.ID, a.Proxy = true, t.Name, t.ID, f.config.LinkProxy(t)
		a.Ordinary = !f.config.Cluster.View().PolicyOf(t.Name).Durable
	}
	return json.Marshal(a)
}

// serveLink is serveTopic for the sender of a link. It refuses a sender that would remove its link, and so its backlog,
// because a recovery has lost the target.
func (f *Federation) serveLink(ctx context.Context, from string, body []byte) ([]byte, error) {
	var q topicRequest
	if err := json.Unmarshal(body, &q); err == nil && !q.NeedsProof {
		return nil, errOlderSender
	}
	return f.serveTopic(ctx, from, body)
}

func find(v *fsm.View, q topicRequest) *topics.Topic {
	if q.ID != 0 {
		return v.Graph.ByID(q.ID)
	}
	return v.Graph.Topic(q.Name)
}

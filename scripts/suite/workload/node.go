package workload

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"floe/scripts/suite/ice"
	"floe/transport/http/api"
	"floe/transport/http/client"
	"floe/transport/ice/proto"
)

// Node holds what clients need to reach a node.
type Node struct {
	Name string
	HTTP string // host:port
	// NonVoter is set if the node never has a vote.
	NonVoter bool
	// IceHost and IcePort are the Ice listener. IceHost is "" if the clients cannot use Ice.
	IceHost string
	IcePort int
	// IceNow, if not nil, returns the host:port of an Ice listener that may have moved since.
	IceNow func() string
	// Instance is the category of the cluster's Ice identities, or "" for the default.
	Instance string
	// RMR is the host:port of the message forwarder, and RTG that of the route manager.
	RMR, RTG string
	// NATS is the host:port of the NATS listener, if the run has the nats workload.
	NATS string
	// TLS, if not nil, and Token, if not empty, apply to HTTP and NATS.
	TLS   *tls.Config
	Token string
	// Prefix precedes the name of every topic and subject that the clients use. The history has the names without it.
	Prefix string
	// Local is the IP address at which the node's subscribers and RMR applications listen. Within, if not nil, calls f
	// in the network namespace that has this address.
	Local  string
	Within func(f func() error) error
}

// Client returns a client for this node alone, so that it never retries on another node after an unknown outcome.
func (n Node) Client(config client.Config) *client.Client {
	config.Addresses, config.TLS, config.Token = []string{n.HTTP}, n.TLS, n.Token
	return client.New(config)
}

// URL returns the node's HTTP address with its scheme.
func (n Node) URL() string {
	if n.TLS != nil {
		return "https://" + n.HTTP
	}
	return "http://" + n.HTTP
}

// Ice returns the host:port of the Ice listener, or "" if the clients cannot use Ice.
func (n Node) Ice() string {
	if n.IceNow != nil {
		return n.IceNow()
	}
	if n.IceHost == "" {
		return ""
	}
	return net.JoinHostPort(n.IceHost, strconv.Itoa(n.IcePort))
}

// request returns a request to the node's HTTP API.
func (n Node) request(method, path string, body io.Reader) (*http.Request, error) {
	r, err := http.NewRequest(method, n.URL()+path, body)
	if err == nil && n.Token != "" {
		r.Header.Set("Authorization", "Bearer "+n.Token)
	}
	return r, err
}

// Clock returns the node's wall clock, in whole seconds. It fails unless the node responds on a new connection within
// the limit.
func (n Node) Clock(ctx context.Context, limit time.Duration) (time.Time, error) {
	request, err := n.request(http.MethodGet, "/healthz", nil)
	if err != nil {
		return time.Time{}, err
	}
	c := http.Client{Timeout: limit, Transport: &http.Transport{TLSClientConfig: n.TLS, DisableKeepAlives: true}}
	response, err := c.Do(request.WithContext(ctx))
	if err != nil {
		return time.Time{}, err
	}
	defer response.Body.Close()
	return http.ParseTime(response.Header.Get("Date"))
}

func (n Node) dialIce() (*ice.Conn, error) {
	conn, err := ice.Dial(n.Ice(), Patience)
	if err == nil {
		conn.Instance = n.Instance
	}
	return conn, err
}

// dialPublisher returns an Ice connection and the publisher object of a topic.
func (n Node) dialPublisher(topic string) (*ice.Conn, proto.Identity, error) {
	conn, err := n.dialIce()
	if err != nil {
		return nil, proto.Identity{}, err
	}

	object, err := conn.TopicProxy(n.Prefix+topic, Patience)
	if err == nil {
		object, err = conn.Publisher(object.Identity, Patience)
	}
	if err != nil {
		conn.Close()
		return nil, proto.Identity{}, err
	}
	return conn, object.Identity, nil
}

// dialNATS connects to this node only, without reconnecting.
func (n Node) dialNATS(options ...nats.Option) (*nats.Conn, error) {
	return nats.Connect(n.NATS, slices.Concat(options, n.natsOptions(), []nats.Option{nats.NoReconnect()})...)
}

// dialJetStream is dialNATS for a publisher that waits for receipts.
func (n Node) dialJetStream() (*nats.Conn, jetstream.JetStream, error) {
	conn, err := n.dialNATS(nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {})) // the call fails too
	if err != nil {
		return nil, nil, err
	}

	js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(Patience))
	if err != nil {
		conn.Close()
		return nil, nil, err
	}
	return conn, js, nil
}

// natsOptions make a client use only the addresses that it is given, and TLS if the node requires that.
func (n Node) natsOptions() []nats.Option {
	withTLS := func(o *nats.Options) error {
		o.TLSConfig = n.TLS
		return nil
	}
	return []nats.Option{nats.Timeout(Patience), nats.Token(n.Token), nats.IgnoreDiscoveredServers(), withTLS}
}

// CheckIce returns an error unless the node's Ice address serves the given topic.
func (n Node) CheckIce(topic string) error {
	conn, err := n.dialIce()
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = conn.TopicProxy(n.Prefix+topic, Patience)
	return err
}

// CheckNATS returns an error unless the node's NATS address accepts the clients.
func (n Node) CheckNATS() error {
	conn, err := n.dialNATS()
	if err == nil {
		conn.Close()
	}
	return err
}

// listen opens a listener for a subscriber of the node.
func (n Node) listen() (l net.Listener, err error) {
	open := func() error {
		l, err = net.Listen("tcp", net.JoinHostPort(n.Local, "0"))
		return err
	}
	if n.Within == nil {
		err = open()
	} else {
		err = n.Within(open)
	}
	return l, err
}

// topicClient is a client that adds the run's prefix to the names of topics.
type topicClient struct {
	*client.Client
	prefix string
}

func newClient(n Node) *topicClient {
	return &topicClient{n.Client(client.Config{Timeout: Patience}), n.Prefix}
}

func (c *topicClient) Create(ctx context.Context, name string) (api.Topic, error) {
	return c.Client.Create(ctx, c.prefix+name)
}

func (c *topicClient) Destroy(ctx context.Context, name string, force bool) error {
	return c.Client.Destroy(ctx, c.prefix+name, force)
}

func (c *topicClient) Topic(ctx context.Context, name string) (api.Topic, error) {
	return c.Client.Topic(ctx, c.prefix+name)
}

func (c *topicClient) Link(ctx context.Context, l api.NewLink) (api.Link, error) {
	l.From, l.To = c.prefix+l.From, c.prefix+l.To
	return c.Client.Link(ctx, l)
}

func (c *topicClient) Unlink(ctx context.Context, from, to string) error {
	return c.Client.Unlink(ctx, c.prefix+from, c.prefix+to)
}

package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"floe/cluster/wake"
	"floe/cmd/node/internal/server/peercall"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/ice/client"
	"floe/transport/latest"
	"floe/transport/native"
	"floe/transport/wire"
)

// DeliveryConfig configures queues and the delivery of events.
type DeliveryConfig struct {
	FlushInterval   time.Duration
	DiscardInterval time.Duration
	SendTimeout     time.Duration
	QueueMemory     int
	SpoolDir        string
	SpoolBytes      int
	SpoolSync       time.Duration
	QueueEvents     int
	QueueBytes      int
	QueuePolicy     string
	MessageSizeMax  int

	LinkMessageSizeMax int
}

// makeDelivery creates the hub and the Ice client that sends its events.
func (n *Node) makeDelivery() error {
	o := n.options
	locator, err := locatorProxy(o)
	if err != nil {
		return err
	}
	_, memory := n.budget.Memory()
	remote := remoteTopics{n.federation, n}
	n.sender = n.communicator().newClient(client.Config{
		Log: n.log.Named("delivery"), Locator: locator, Clusters: remote, PeerPorts: remote,
		Locate: remote.locate, Entrances: remote, LastReceiver: n.federation.LastReceiver,
		Origin: n.cluster.ID(), Heartbeat: o.IceHeartbeat, RepliedElsewhere: n.repliedElsewhere, Confirm: askVoters(n.cluster),
		SendTimeout: o.SendTimeout, FlushInterval: o.FlushInterval, DiscardInterval: o.DiscardInterval,
		MessageSizeMax: o.MessageSizeMax, Timeouts: o.IceService.Timeouts, Discovery: n.newDiscovery(),
		LinkMessageSizeMax: o.LinkMessageSizeMax, QueueMemory: int(memory), Listeners: n.sockets.iceAddresses(),
	})
	n.hub = delivery.New(delivery.Config{
		Node: n.cluster.ID(), Cluster: n.cluster, Opener: openers{n.sender, n}, Confirm: askVoters(n.cluster), Messages: n.bridge.sendAsMessage,
		Log:      n.log.Named("delivery"),
		Presence: n.presence, Ping: n.sender.Ping,
		Workers:  func(topic, group string) int { return n.native.Workers(topic, group) },
		Record:   FailedLine,
		Budget:   n.budget,
		Values:   latest.NewStore(latest.Config{View: n.cluster.View, Limit: int(memory / 4), KeyOf: n.converter.KeyOf}),
		Queue:    queueLimits(o.QueueEvents, o.QueueBytes, o.QueuePolicy),
		Interval: o.DiscardInterval, ResumeGrace: o.SendTimeout,
		StrictCost: o.IceService.Version.StrictCost,
		Outlasting: func(ctx context.Context) map[uint64]topics.ID {
			receivers, _ := n.counter.OutlastingReceivers(ctx)
			return receivers
		},
	})
	n.bridge.deliver, n.bridge.limit = n.hub.DeliverMessage, o.MessageSizeMax
	livenessMethod.Serve(n.cluster, n.liveness)
	reachMethod.Serve(n.cluster, n.sender.Probe)
	return nil
}

// openers is the [delivery.Opener] of a node. It leaves all but queue groups to the Ice client.
type openers struct {
	*client.Client
	node *Node
}

// Subscriber implements [delivery.Opener].
func (o openers) Subscriber(r *delivery.Receiver, t *topics.Topic, s *topics.Subscription) delivery.Sender {
	if s.Group != "" {
		return o.node.native.GroupSender(r, t.Name, s.Group)
	}
	return o.Client.Subscriber(r, t, s)
}

func queueLimits(events, bytes int, policy string) delivery.Limits {
	l := delivery.Limits{Events: events, Bytes: bytes, Policy: delivery.DropOldest}
	if policy == "remove-subscriber" {
		l.Policy = delivery.RemoveSubscriber
	}
	return l
}

// reachMethod is the peer call that makes another node probe an Ice proxy.
var reachMethod = peercall.Method[[]byte, bool]{Name: "delivery.reach"}

// askVoters returns a delivery.Confirm that calls the other voters concurrently. An object counts as unreachable once a
// majority of the voters has failed to reach it, so that nodes that are cut off together cannot confirm each other.
func askVoters(peers peercall.Peers) delivery.Confirm {
	return func(ctx context.Context, proxy []byte) (reachable, asked bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		var others []string
		failures := 0
		for _, s := range peers.View().Servers {
			switch {
			case !s.Voter:
			case s.ID == peers.ID():
				failures++
			default:
				others = append(others, s.ID)
			}
		}
		majority := (len(others)+failures)/2 + 1
		reachMethod.Each(ctx, peers, others, func(string) []byte { return proxy }, func(_ string, reached bool) {
			if reached {
				reachable = true
			} else {
				failures++
			}
			if reachable || failures >= majority {
				asked = true
				cancel()
			}
		})
		return reachable, asked
	}
}

// eventStream names the peer streams that carry events for native (connection-scoped) subscribers.
const eventStream = "native.events"

// hello is the first message of an event stream.
type hello struct {
	Node    string `json:"node"`
	Cluster string `json:"cluster"`
	To      string `json:"to,omitempty"`
	// ReadsLinked is always set. Without it, a node of v0.16.0 does not mark the events that came over a link.
	ReadsLinked bool `json:"linked,omitempty"`
}

func helloBytes(node, clusterID, to string) []byte {
	b, err := json.Marshal(hello{Node: node, Cluster: clusterID, To: to, ReadsLinked: true})
	if err != nil {
		return nil // unreachable: strings always encode
	}
	return b
}

// serveStream handles a stream that another node opened.
func (n *Node) serveStream(ctx context.Context, s *wire.Stream) {
	var h hello
	err := json.Unmarshal(s.Hello(), &h)
	switch {
	case err != nil || s.Name() != eventStream && s.Name() != valueStream:
		err = fmt.Errorf("unknown stream %q", s.Name())
	case verifyNodeID(s, h.Node) != nil:
		err = verifyNodeID(s, h.Node)
	case h.To != n.cluster.ID(): // this node has taken over the intended node's address
		err = fmt.Errorf("this is node %s, not %s", n.cluster.ID(), h.To)
	case h.Cluster != n.cluster.Identity().ClusterID:
		err = fmt.Errorf("this is cluster %s, not %s", n.cluster.Identity().ClusterID, h.Cluster)
	default:
		err = n.serveEvents(ctx, h, s)
	}
	n.log.Debug("event stream ended", "node", h.Node, "error", err)
	_ = s.CloseWithError(err) // the stream is finished either way
}

// serveEvents serves a stream until it closes, or until this node joins another cluster. The members of its former cluster
// may still read the stream then, and must not get the other cluster's events.
func (n *Node) serveEvents(ctx context.Context, h hello, s *wire.Stream) error {
	watching, stop := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer stop()
	watcher.Go(func() {
		for watching.Err() == nil {
			changed := n.standing.Changed()
			if n.cluster.Identity().ClusterID != h.Cluster {
				s.Abort()
				return
			}
			wake.On(watching, changed)
		}
	})

	if s.Name() == valueStream {
		return n.values.Serve(ctx, s)
	}
	return n.native.Serve(ctx, h.Node, s)
}

var errNoAddress = errors.New("the node's address is unknown")

// openEvents opens a stream of native events to another node.
func (n *Node) openEvents(ctx context.Context, id string) (native.Stream, error) {
	return n.openStream(ctx, id, eventStream)
}

// openStream opens a stream that serveStream handles on another node.
func (n *Node) openStream(ctx context.Context, id, name string) (*wire.Stream, error) {
	address, ok := n.cluster.PeerAddress(id)
	if !ok {
		return nil, fmt.Errorf("node %s: %w", id, errNoAddress)
	}
	greeting := helloBytes(n.cluster.ID(), n.cluster.Identity().ClusterID, id)
	return n.port.Client().OpenStream(ctx, address, name, greeting)
}

// onStall implements native.Config.OnStall for the streams of openEvents and serveStream.
func onStall(s native.Stream, notify func(silentSince time.Time)) { s.(*wire.Stream).OnStall(notify) }

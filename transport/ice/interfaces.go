package ice

import (
	"context"

	"floe/fsm"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

// Cluster is the replicated state. *cluster.Node implements it.
type Cluster interface {
	// View returns the local replica.
	View() *fsm.View
	// Changed returns a channel that is closed at the next change of the local replica.
	Changed() <-chan struct{}
	// Propose applies op and returns once the local replica has it. from identifies the client in the audit log.
	Propose(ctx context.Context, op fsm.Op, from string) (fsm.Result, error)
	// Read returns a view that contains every change acknowledged before the call. It fails without a leader.
	Read(ctx context.Context) (*fsm.View, error)
	// Impaired returns an error if this node cannot follow the leader while another node can. Ice clients fail over only
	// when they lose their connection, so such a node closes it instead of returning an exception.
	Impaired() error
	// AwaitImpaired is like Impaired, but may first wait for the other nodes to elect a leader.
	AwaitImpaired(ctx context.Context) error
}

// Hub routes events. It must know every topic in the Cluster's View.
type Hub interface {
	// Topic returns the named topic, or nil.
	Topic(name string) Topic
}

// Topic receives the events of one topic. Its methods never block.
type Topic interface {
	// ID returns the topic's id.
	ID() topics.ID
	// Alive is false once the topic is destroyed.
	Alive() bool
	// Publish routes an event that was published on the topic. Sends are deferred to b, which may be nil.
	Publish(ev *delivery.Event, b *delivery.Burst)
	// Deliver routes an event that arrived over a link.
	Deliver(ev *delivery.Event, b *delivery.Burst)
	// PublishTo sends an event to one subscriber. It reports false if there is no such subscriber.
	PublishTo(id topics.Identity, ev *delivery.Event, b *delivery.Burst) bool
}

// Caller calls objects on other Ice servers. *client.Client implements it.
type Caller interface {
	// Call makes one twoway call and returns the reply, whatever its status. requestContext and params (a complete
	// encapsulation) may be nil.
	Call(ctx context.Context, target *proto.Proxy, operation string, mode byte,
		requestContext proto.Context, params []byte) (proto.Reply, error)
}

// Dedupe detects a forward request that another floe cluster resent because it missed the reply. *client.Dedupe
// implements it.
type Dedupe interface {
	// Repeated records a forward request by its context and reports whether it is a duplicate.
	Repeated(requestContext proto.Context) bool
}

// FromHub adapts a *delivery.Hub to the Hub interface.
func FromHub(h *delivery.Hub) Hub { return engine{h} }

type engine struct{ *delivery.Hub }

// Topic implements [Hub].
func (e engine) Topic(name string) Topic {
	if t := e.Hub.Topic(name); t != nil {
		return t
	}
	return nil
}

package relay

import (
	"cmp"
	"context"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/fsm"
	"floe/transport/internal/listen"
	"floe/transport/rmr/internal/reach"
	"floe/transport/rmr/proto"
)

// Cluster gives the relay access to the local replica of the cluster's state, and to the other nodes for detours.
// *cluster.Node implements it.
type Cluster interface {
	// View returns the current state.
	View() *fsm.View
	// Changed returns a channel that is closed at the state's next change.
	Changed() <-chan struct{}
	// Read waits until the local replica has every committed change.
	Read(ctx context.Context) (*fsm.View, error)
	// LeaderID returns the id of the leader, or "" if this node knows none.
	LeaderID() string
	ID() string
	Call(ctx context.Context, node, method string, body []byte) ([]byte, error)
	Handle(method string, handler func(ctx context.Context, from string, body []byte) ([]byte, error))
}

// Config configures a [Relay]. Only Cluster is required.
type Config struct {
	Cluster Cluster
	// Publish turns a message into an event on a topic that its route names. It must not block, and must copy anything
	// that it keeps of m. On failure it returns false with NoTopic or TooLarge. If Publish is nil, no topic exists.
	Publish func(topic string, m *proto.Message) (Reason, bool)
	// Source is the host:port at which applications reach this node's RMR listener, in at most proto.MaxSource bytes.
	// It is the source of the messages that the node creates.
	Source string
	// Access restricts which addresses may send which message types. It does not apply to replies on outbound
	// connections.
	Access Access
	// Denied, if set, is told of each copy for a topic that a grant denies.
	Denied func(peer string, denial error)
	// Queue and QueueBytes limit the messages that wait for one endpoint. The defaults are 10,000 and 16 MiB. A full
	// queue drops new messages, and an empty one accepts a message of any size.
	Queue      int
	QueueBytes int64
	// QueueMemory limits the bytes in all queues together. The default is 64 MiB, or twice QueueBytes if that is more.
	// No queue may hold more than remains free, so stalled endpoints always leave some for the others.
	QueueMemory int64
	// Limit is the maximum frame size in bytes. The default is proto.DefaultLimit.
	Limit int
	// Conns limits a listener's open connections, and PerAddress those from one non-loopback address. The defaults are
	// 4096 and 256. Further connections are closed at once.
	Conns, PerAddress int
	// FrameTimeout limits the time from a frame's first byte to its last. The default is 30 s. Between frames, a
	// connection may stay idle indefinitely.
	FrameTimeout time.Duration
	// ConnectTimeout limits one attempt to connect to an endpoint, including the DNS lookup. The default is 3 s.
	ConnectTimeout time.Duration
	// The delay after a failed connection attempt is Backoff while messages wait, and otherwise grows to MaxBackoff. The
	// defaults are 1 s and 10 s.
	Backoff, MaxBackoff time.Duration
	// IdleTimeout is how long an unused connection stays open if no route names its endpoint. The default is 1 minute.
	IdleTimeout time.Duration
	// Replies is how many recent calls, and how many other recent messages, are remembered so that replies can be
	// passed back. The default is 65,536 of each, at 64 bytes apiece.
	Replies int
	// Observer is the node's observer of reachability. If nil, the Relay has its own.
	Observer *reach.Observer
	// Log may be nil.
	Log hclog.Logger
}

func (c Config) withDefaults() Config {
	c.Queue = cmp.Or(c.Queue, 10_000)
	c.QueueBytes = cmp.Or(c.QueueBytes, 16<<20)
	c.QueueMemory = cmp.Or(c.QueueMemory, max(64<<20, 2*c.QueueBytes))
	c.Limit = cmp.Or(c.Limit, proto.DefaultLimit)
	c.Conns = cmp.Or(c.Conns, listen.MaxConns)
	c.PerAddress = cmp.Or(c.PerAddress, listen.PerAddress)
	c.FrameTimeout = cmp.Or(c.FrameTimeout, 30*time.Second)
	c.ConnectTimeout = cmp.Or(c.ConnectTimeout, 3*time.Second)
	c.Backoff = cmp.Or(c.Backoff, time.Second)
	c.MaxBackoff = cmp.Or(c.MaxBackoff, 10*time.Second)
	c.IdleTimeout = cmp.Or(c.IdleTimeout, time.Minute)
	c.Replies = cmp.Or(c.Replies, 65536)
	if c.Log == nil {
		c.Log = hclog.NewNullLogger()
	}
	if c.Denied == nil {
		c.Denied = func(string, error) {}
	}
	if c.Publish == nil {
		c.Publish = func(string, *proto.Message) (Reason, bool) { return NoTopic, false }
	}
	return c
}

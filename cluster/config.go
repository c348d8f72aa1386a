package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/memberlist"
	"github.com/hashicorp/raft"

	"floe/cluster/internal/discovery"
	"floe/cluster/internal/lifecycle"
	"floe/cluster/internal/membership"
	"floe/cluster/internal/rpc"
	"floe/cluster/logstore"
)

// Caller calls a method of the process at a host:port. *wire.Client implements it. Its errors are of three kinds. If an
// error has a method NotSent() bool that returns true, no handler saw the request. If it has a method ErrorCode()
// string, the handler returned it. After any other error, the outcome of the call is unknown.
type Caller interface {
	Call(ctx context.Context, address, method string, body []byte) ([]byte, error)
}

// Resolver is an optional interface of a [Caller]. If the Caller implements it, as *wire.Client does, a node contacts
// every address that a host name in its join list resolves to.
type Resolver interface {
	// Resolve returns the current addresses of a host:port.
	Resolve(ctx context.Context, address string) ([]string, error)
}

// Server passes incoming calls to a handler. *wire.Port implements it.
type Server interface {
	Serve(handler func(ctx context.Context, from net.Addr, method string, body []byte) ([]byte, error))
}

// Network connects a node to other nodes. [Node.Run] closes Raft and Gossip when it returns; the caller closes the
// rest.
type Network struct {
	// Raft carries Raft's own connections. Its Addr is not used.
	Raft raft.StreamLayer
	// Gossip carries memberlist's packets and streams; nil means no gossip.
	Gossip memberlist.NodeAwareTransport
	// Caller and Server carry all other calls between nodes.
	Caller Caller
	Server Server
	// Address is the host:port at which other nodes reach this one. The host may be a DNS name, which need not resolve
	// yet.
	Address string
}

// Timing sets how quickly a cluster detects the loss of its leader.
type Timing struct {
	// Election is Raft's heartbeat and election timeout.
	Election time.Duration
	// Gossip tunes memberlist: "lan" or "wan".
	Gossip string
}

// The choices of --timing.
var (
	LAN  = Timing{Election: 400 * time.Millisecond, Gossip: "lan"}
	Fast = Timing{Election: 200 * time.Millisecond, Gossip: "lan"}
	WAN  = Timing{Election: 2 * time.Second, Gossip: "wan"}
)

// ParseTiming reads "lan", "fast" or "wan".
func ParseTiming(name string) (Timing, error) {
	if t, ok := map[string]Timing{"": LAN, "lan": LAN, "fast": Fast, "wan": WAN}[name]; ok {
		return t, nil
	}
	return Timing{}, fmt.Errorf("timing %q must be one of lan, fast, wan", name)
}

// noLeaderAfter is how long an operation waits for a leader before it polls the voters to find out why there is none.
// The wait and the poll together take two election timeouts plus a second, but always end within DefaultTimeout.
func (t Timing) noLeaderAfter() time.Duration {
	return min(2*t.Election+time.Second, DefaultTimeout-replyMargin) - t.pollTimeout()
}

// replyMargin is how long before its deadline an operation gives up, so that its error arrives in time.
const replyMargin = 250 * time.Millisecond

// pollTimeout is how long a node waits for the response to a hello.
func (t Timing) pollTimeout() time.Duration {
	return min(max(t.Election, 300*time.Millisecond), time.Second)
}

// AutoRemove configures when a leader removes unresponsive nodes. The zero value never removes one. With any other, an
// unresponsive voter loses its vote as soon as it has a replacement.
type AutoRemove struct {
	// After is how long a node must be unresponsive, as seen by a single leader. 0 disables the removal.
	After time.Duration
	// Min is the number of voters to keep, 3 if zero. It does not limit the removal of non-voters.
	Min int
}

// Defaults of [Config].
const (
	DefaultSnapshotThreshold = 8192
	DefaultSnapshotInterval  = 2 * time.Minute
	DefaultInstance          = "IceStorm"
	DefaultDiskStall         = 5 * time.Second
	// DefaultTimeout limits an operation whose context has no deadline.
	DefaultTimeout = rpc.Timeout
)

// Config configures a node. DataDir and Network are required.
type Config struct {
	// DataDir is the data directory. It is created if it does not exist.
	DataDir string
	// ID is the node's id. If it is empty, the stored id is used, or one is generated at the first start.
	ID string
	// Network connects the node to others.
	Network Network
	// Addresses are the advertised addresses of the node's listeners, apart from "peer", which is Network.Address. See
	// fsm.Member and [Node.SetAddresses].
	Addresses map[string][]string

	// Join lists peer addresses (host:port) of the cluster to join at the first start. Later they only help to find
	// other nodes. If it is empty, a first start bootstraps a cluster of one.
	Join []string
	// CheckFormerCluster delays a bootstrap by 3 s. Without Join, Run fails if in that time a cluster reports a member at
	// this node's address: the node has then lost its data. With Join, it keeps waiting to join. A node that
	// holds a restored backup or replaces its member does not wait.
	CheckFormerCluster bool
	// BootstrapExpect, with Join, is the number of new nodes that bootstrap a cluster together. 0 disables this.
	BootstrapExpect int
	// Rejoin, which needs Join, lets a node re-enter the cluster under its old id. If the node has lost its data, it
	// asks the leader to remove the old member first. If it had left or was removed before this start, it joins again.
	Rejoin bool
	// ReplaceMember is only the first half of Rejoin: a node that has left or was removed stays outside. BootstrapExpect
	// must count all nodes, so that the empty ones cannot bootstrap without a survivor.
	ReplaceMember bool
	// JoinToken, if not empty, is sent with this node's join requests.
	JoinToken string
	// JoinByToken makes this node, while it is the leader, require a token from joining nodes. Without it, a join token
	// is required only once the cluster has access tokens.
	JoinByToken bool
	// NonVoter makes a new node join as a permanent non-voter.
	NonVoter bool
	// Instance is the IceStorm instance name (the category of Ice identities), used if this node bootstraps a cluster.
	Instance string
	// RouteStandby sets [fsm.Init.Standby] if this node bootstraps a cluster.
	RouteStandby bool

	// Timing is LAN when zero.
	Timing Timing
	// SnapshotThreshold is the number of new log entries after which a snapshot is taken.
	SnapshotThreshold uint64
	// SnapshotInterval is how often SnapshotThreshold is checked.
	SnapshotInterval time.Duration
	// DiskStall is how long a disk operation may take before the node stops taking part in Raft. If it was the leader,
	// the others then elect a new one.
	DiskStall time.Duration
	// AutoRemove configures the automatic removal of unresponsive nodes.
	AutoRemove AutoRemove
	// ExitOnDiskError makes Run return a *logstore.FailedError at the first storage error. Otherwise the node keeps
	// serving its last state from memory.
	ExitOnDiskError bool
	// GossipKey encrypts gossip, and has 16, 24 or 32 bytes; nil disables encryption. After a key rotation, the keys in
	// the data directory take precedence.
	GossipKey []byte
	// Program is the human-readable version of the binary.
	Program string
	// Backend opens the log's database; nil means bbolt. Tests use it to inject faults.
	Backend func(path string) (logstore.Backend, error)
	// FreeSpace returns the free and total bytes of a directory's file system; nil queries the operating system. Tests
	// use it to simulate a full disk.
	FreeSpace func(dir string) (free, size uint64, err error)
	// Log receives messages for the operator; nil discards them.
	Log hclog.Logger
	// FormerMemberCalls names the methods of [Node.Handle] that a node may still call after its removal.
	FormerMemberCalls []string
	// OnCondition, if set, is called when the result of Identity, MayRejoin, Outside, Draining or Outdated may have
	// changed, and when the node finds or drops the detour that makes it impaired. It must not block.
	OnCondition func()
	// RewordProblem, if set, adapts the text of a problem, whose advice names flags, for a node that is configured otherwise.
	RewordProblem func(text string) string
}

func (c Config) withDefaults() Config {
	c.Instance = cmp.Or(c.Instance, DefaultInstance)
	c.Timing = cmp.Or(c.Timing, LAN)
	c.SnapshotThreshold = cmp.Or(c.SnapshotThreshold, DefaultSnapshotThreshold)
	c.SnapshotInterval = cmp.Or(c.SnapshotInterval, DefaultSnapshotInterval)
	c.DiskStall = cmp.Or(c.DiskStall, DefaultDiskStall)
	c.AutoRemove.Min = cmp.Or(c.AutoRemove.Min, 3)
	if c.FreeSpace == nil {
		c.FreeSpace = logstore.FreeSpace
	}
	if c.Log == nil {
		c.Log = hclog.NewNullLogger()
	}
	return c
}

func (c Config) membership() membership.Settings {
	return membership.Settings{
		Join: c.Join, BootstrapExpect: c.BootstrapExpect, Rejoin: c.Rejoin, NonVoter: c.NonVoter,
		ReplaceMember: c.ReplaceMember, MoveVotes: c.AutoRemove.After > 0,
		JoinByToken: c.JoinByToken, JoinToken: c.JoinToken, Program: c.Program, Instance: c.Instance,
		RouteStandby: c.RouteStandby, CheckFormerCluster: c.CheckFormerCluster,
	}
}

func (c Config) check() error {
	switch {
	case c.DataDir == "":
		return errors.New("no data directory given")
	case c.Network.Raft == nil || c.Network.Caller == nil || c.Network.Server == nil || c.Network.Address == "":
		return errors.New("no network given")
	case c.BootstrapExpect < 0 || c.BootstrapExpect == 1:
		return fmt.Errorf("bootstrap-expect %d: needs 2 nodes or more; omit it to start a single node",
			c.BootstrapExpect)
	case c.BootstrapExpect > 0 && len(c.Join) == 0:
		return errors.New("bootstrap-expect needs a join list with the addresses of the other nodes")
	case c.Rejoin && len(c.Join) == 0:
		return errors.New("rejoin needs a join list: without one, a node that lost its data bootstraps a new cluster")
	case c.BootstrapExpect > 0 && c.NonVoter:
		return errors.New("bootstrap-expect creates a cluster of voters; a non-voter joins it later")
	}
	for _, address := range c.Join {
		if err := CheckAddress(address); err != nil {
			return fmt.Errorf("join: %w", err)
		}
	}
	return CheckID(c.ID)
}

// CheckID returns an error unless id is empty or a valid node id: 1 to 64 letters, digits, dots, underscores and
// hyphens, starting with a letter or digit.
func CheckID(id string) error {
	if id == "" || lifecycle.ValidID(id) {
		return nil
	}
	return fmt.Errorf("node id %q: 1 to 64 letters, digits, '.', '_' and '-' are allowed, a letter or digit first", id)
}

// CheckAddress returns an error if text is not host:port.
func CheckAddress(text string) error { return discovery.CheckAddress(text) }

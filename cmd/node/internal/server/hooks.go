package server

import (
	"context"
	"net/netip"

	"github.com/hashicorp/go-hclog"

	"floe/cluster"
	"floe/fsm"
	"floe/transport/delivery"
	"floe/transport/ice"
	"floe/transport/ice/client"
	"floe/transport/standing"
	"floe/transport/wire"
)

// Hooks are the points at which package icebox takes part in the life of a node. Each may be nil, but a replica
// needs PeerHosts. No other is called before [Node.Run].
type Hooks struct {
	// PeerHosts is called before the peer port opens, if that admits only the hosts of a service's replicas.
	PeerHosts func(log hclog.Logger) Hosts
	// Resolve returns the addresses for an entry of the join list.
	Resolve func(ctx context.Context, entry string) ([]string, error)
	// Prepare is called when the node has caught up, and before it serves clients. An error stops the node.
	Prepare func(ctx context.Context) error
	// NeedsImport reports whether Prepare may have to import topics.
	NeedsImport func() bool
	// FirstStart reports whether the node's state is that of a service that has yet to serve clients.
	FirstStart func() bool
	// Propose makes the changes of Ice clients, and AwaitQuorum is ice.Config.AwaitQuorum.
	Propose     func(ctx context.Context, op fsm.Op, from string) (fsm.Result, error)
	AwaitQuorum func(ctx context.Context)
	// Addresses are added to the node's fsm.Member.Addresses.
	Addresses map[string][]string
	// RewordProblem is cluster.Config.RewordProblem, which may be called before Run too.
	RewordProblem func(text string) string
	// Run runs beside the node until ctx is done.
	Run func(ctx context.Context)
}

// ReplicaNamesKey is the key in fsm.Member.Addresses for the names by which a list of replicas can refer to the member.
const ReplicaNamesKey = "ice-replica"

// IsReplica reports whether a member is an IceStorm replica.
func IsReplica(m fsm.Member) bool { return m.Address(ReplicaNamesKey) != "" }

// Hosts is a set of hosts that may change.
type Hosts interface {
	Admits(ip netip.Addr) bool
	// Former reports whether a host is admitted only because a member once ran on it.
	Former(ip netip.Addr) bool
	// Ranges returns the other machines that are admitted now, without the former ones.
	Ranges() []netip.Prefix
}

// Parts are the components of a node that its [Hooks] work with.
type Parts struct {
	Cluster *cluster.Node
	Port    *wire.Port
	Hub     *delivery.Hub
	Ice     *ice.Service
	Sender  *client.Client
	Log     hclog.InterceptLogger
	// Propose makes a change, and writes it to the audit log.
	Propose func(ctx context.Context, op fsm.Op, from string) (fsm.Result, error)
	// Others returns the ids of the other nodes, and Instance the cluster's instance name or "" if it is not known yet.
	Others   func() []string
	Instance func() string
	Standing standing.Source
	// Stopping reports whether the process is stopping, whatever its standing.
	Stopping func() bool
	// NoteRemoval is handover.Service.NoteRemoval.
	NoteRemoval func(ctx context.Context, node string)
}

// Parts returns the node's components.
func (n *Node) Parts() Parts {
	return Parts{
		Cluster: n.cluster, Port: n.port, Hub: n.hub, Ice: n.ice, Sender: n.sender, Log: n.log,
		Propose: n.audited().Propose, Others: n.others, Instance: n.clusterInstance,
		Standing: &n.standing, Stopping: n.standing.stopping, NoteRemoval: n.handover.NoteRemoval,
	}
}

// resolvingCaller implements cluster.Resolver with Hooks.Resolve.
type resolvingCaller struct {
	*wire.Client
	resolve func(ctx context.Context, entry string) ([]string, error)
}

func (c resolvingCaller) Resolve(ctx context.Context, entry string) ([]string, error) {
	return c.resolve(ctx, entry)
}

func (n *Node) runHook(ctx context.Context) error {
	if run := n.options.Hooks.Run; run != nil {
		run(ctx)
	}
	return nil
}

// importing is http.Config.Importing.
func (n *Node) importing() bool {
	needsImport := n.options.Hooks.NeedsImport
	return needsImport != nil && n.standing.stage.Load() == stageStarting && needsImport()
}

// prepare returns an error if the cluster's state contradicts the configuration, or if Hooks.Prepare fails.
func (n *Node) prepare(ctx context.Context) error {
	if err := n.options.CheckInstance(n.clusterInstance()); err != nil {
		return err
	}
	for _, w := range n.iceWarnings() {
		n.log.Warn("--ice-instance has no effect", "why", w)
	}
	if prepare := n.options.Hooks.Prepare; prepare != nil {
		return prepare(ctx)
	}
	return nil
}

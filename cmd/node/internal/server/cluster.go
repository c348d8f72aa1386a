package server

import (
	"cmp"
	"maps"
	"net"
	"time"

	"floe/cluster"
	"floe/cluster/logstore"
	"floe/cluster/presence"
	"floe/transport/wire"
)

// ClusterConfig configures membership, Raft and storage.
type ClusterConfig struct {
	ID                string
	NonVoter          bool
	Join              []string
	Rejoin            bool
	ReplaceMember     bool
	BootstrapExpect   int
	Timing            string
	DiskStall         time.Duration
	OnStorageError    string
	SnapshotThreshold int
	SnapshotInterval  time.Duration
	AutoRemove        time.Duration
	AutoRemoveMin     int
	GossipKey         []byte
	// JoinToken, if set, is called only while the node is not a member of a cluster, or with Rejoin.
	JoinToken    func() (string, error)
	JoinTokenDir string
	StopWait     time.Duration
	LeaveOnStop  bool
}

func (o *options) checkPeer() error {
	if len(o.at["peer"]) != 1 {
		return usagef("--peer: a node needs exactly one listener for other nodes, and it can't be off")
	}
	if o.BootstrapExpect > 0 && len(o.Join) == 0 {
		return usagef("--bootstrap-expect needs --join with the addresses of the other nodes")
	}
	if o.Rejoin && len(o.Join) == 0 {
		return usagef("--rejoin requires --join")
	}
	if o.BootstrapExpect == 1 {
		return usagef("--bootstrap-expect 1: a single node bootstraps without this flag")
	}
	if o.BootstrapExpect > 0 && o.NonVoter {
		return usagef("--bootstrap-expect creates a cluster of voters; a --non-voter joins it later")
	}
	return nil
}

func (n *Node) openPort() error {
	o := n.options
	advertise := cmp.Or(o.Advertise, o.PeerAdvertise)
	if advertise != "" {
		advertise = net.JoinHostPort(advertise, "0")
	}
	options := n.peerTLS()
	options.BulkCall = 32 << 10 // 130 ms at 2 Mbit/s
	config := wire.Config{
		Options: options, Bind: o.at["peer"][0], Advertise: advertise, Count: n.byPeer["peer"].Count,
		Log: n.log.Named("peer"),
	}
	if o.admitsOnlyReplicas() {
		o.replicaHosts = o.Hooks.PeerHosts(n.log.Named("access"))
		config.Admit = o.replicaHosts.Admits
		config.CallsOnly = o.replicaHosts.Former
	}
	config.Admit = n.admitPeers(config.Admit)
	port, err := wire.Listen(config)
	if err != nil {
		return err
	}
	n.port = port
	n.listening["peer"] = port.Addr().String()
	return nil
}

func (n *Node) network() cluster.Network {
	o := n.options
	network := cluster.Network{Raft: n.port.RaftLayer(), Caller: n.port.Client(), Server: n.port, Address: n.port.Advertised()}
	if !o.peerIceSSL() || o.GossipKey != nil { // IceSSL cannot protect datagrams
		network.Gossip = n.port.GossipTransport()
	}
	if o.replicaHosts != nil {
		network.Server = formerHostFilter{n.port, o.replicaHosts.Former}
	}
	if o.Hooks.Resolve != nil {
		network.Caller = resolvingCaller{n.port.Client(), o.Hooks.Resolve}
	}
	return network
}

func (n *Node) openCluster() error {
	o := n.options
	timing, err := cluster.ParseTiming(o.Timing)
	if err != nil {
		return usagef("--timing: %v", err)
	}
	maps.Copy(n.sockets.published, o.Hooks.Addresses)
	n.cluster, err = cluster.Open(cluster.Config{
		DataDir:            o.DataDir,
		ID:                 n.nodeID(),
		Network:            n.network(),
		Addresses:          n.sockets.published,
		Join:               o.Join,
		CheckFormerCluster: firstExternal(o.at["peer"]) != "",
		Rejoin:             o.Rejoin,
		ReplaceMember:      o.ReplaceMember,
		JoinByToken:        o.encrypted("peer"),
		BootstrapExpect:    o.BootstrapExpect,
		NonVoter:           o.NonVoter,
		Instance:           o.IceInstance,
		RouteStandby:       o.RTGStandby,
		Timing:             timing,
		SnapshotThreshold:  uint64(o.SnapshotThreshold),
		SnapshotInterval:   o.SnapshotInterval,
		DiskStall:          o.DiskStall,
		AutoRemove:         cluster.AutoRemove{After: o.AutoRemove, Min: o.AutoRemoveMin},
		ExitOnDiskError:    o.OnStorageError == "exit",
		GossipKey:          o.GossipKey,
		Program:            n.options.Version,
		Log:                n.log,
		FormerMemberCalls:  formerMemberCalls(),
		OnCondition:        n.standing.changed.Fire,
		RewordProblem:      o.Hooks.RewordProblem,
	})
	if err != nil {
		return err
	}
	n.standing.cluster = n.cluster
	n.watchRevocations()
	if o.IceService.Replica != nil {
		limit := time.Minute
		if o.IceBox {
			limit = IceQuorumWait
		}
		n.standing.formFor(limit)
	}
	return n.readJoinToken()
}

func (n *Node) readJoinToken() error {
	o := n.options
	if o.JoinToken == nil {
		return nil
	}
	restarts := n.cluster.Identity().State == logstore.Member
	if restarts && !o.Rejoin { // a restarting member needs no token, unless it was removed while it was down
		return nil
	}
	token, err := o.JoinToken()
	if err == nil {
		n.cluster.UseJoinToken(token)
	} else if restarts { // the file of a spent token may be gone
		return nil
	}
	return err
}

func (n *Node) makePresence() error {
	n.presence = presence.New(func() bool { return n.cluster.LeaderID() != "" })
	return nil
}

// hangUpOnNonVoters closes this node's connections for calls to non-voters, once their calls have ended. A starting node
// calls every member, and would otherwise stay connected to each until the idle timeout.
func (n *Node) hangUpOnNonVoters() {
	for _, s := range n.cluster.View().Servers {
		if address, known := n.cluster.PeerAddress(s.ID); known && !s.Voter {
			n.port.Client().Redial(address)
		}
	}
}

package server

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"floe/cluster/wake"
	"floe/cmd/node/internal/metrics"
	"floe/transport/certs"
	"floe/transport/ice/server"
	"floe/transport/rmr/relay"
)

// metricsSnapshot collects the counters of all components for one scrape.
func (n *Node) metricsSnapshot() metrics.Snapshot {
	return metrics.Snapshot{
		Node: n.cluster.ID(), Version: n.options.Version, Findings: n.findings(),
		Budget: n.budget.Stats(), Events: n.hub.Stats(), Workers: n.native.Workers,
		Native: n.native.Stats(), Messages: n.relay.Stats(),
		Apps: n.manager.ExpectedApps(), View: n.cluster.View(), Cluster: n.cluster.Figures(), LeaderStatus: n.leaderStatus(),
		Listeners: n.listenerStats(), Refused: n.ice.Refused(), NotAllowed: n.sockets.gate.counts(),
		Errors: n.http.Stats().Errors, NBI: n.nbi.Stats(), Certificates: n.certificateExpiries(),
		HeldDropped:  n.heldDrops.events.Load(),
		WithoutTopic: n.ice.WithoutTopic(),
	}
}

func (n *Node) leaderStatus() metrics.LeaderStatus {
	s := metrics.LeaderStatus{Leads: n.cluster.IsLeader(), Ready: n.ready() == nil, Changes: n.leaders.Load()}
	s.Contact, s.Ever = n.cluster.LastContact()
	return s
}

// countLeaders counts leader changes until ctx is done.
func (n *Node) countLeaders(ctx context.Context) error {
	last := ""
	for ctx.Err() == nil {
		changed := n.cluster.LeaderChanged()
		now := n.cluster.LeaderID()
		if now != "" && now != last {
			n.leaders.Add(1)
		}
		last = now
		wake.On(ctx, changed)
	}
	return nil
}

// listenerStats returns the counters of all listeners, summed by name.
func (n *Node) listenerStats() []metrics.Listener {
	peer, api, rtg, nbi := n.port.Stats(), n.http.Stats(), n.manager.Stats(), n.nbi.Stats()
	port := &metrics.PeerPort{
		DroppedPackets: peer.DroppedPackets, AcceptErrors: peer.AcceptErrors, RefusedCalls: peer.RefusedCalls,
	}
	all := []metrics.Listener{
		{Name: "peer", BadInput: peer.BadInput, Refused: peer.RefusedConns, Connections: peer.Conns, Peer: port},
		{Name: "http", BadInput: api.BadInput, Refused: api.Refused, Connections: api.Connections},
		{Name: "rtg", BadInput: rtg.BadInput, Refused: rtg.RefusedConns, Connections: rtg.Connections},
		{Name: "nbi", BadInput: nbi.BadInput + nbi.BadConns, Refused: nbi.Refused, Connections: nbi.Connections},
	}
	all = slices.Concat(all, iceListeners(n.ice.Stats()), messageListeners(n.relay.Stats().Listeners),
		n.natsListeners())
	for i := range all {
		all[i].Peers = n.byPeer.traffic(all[i].Name)
	}
	return all
}

// messageListeners sums the counters of the relay's listeners by name.
func messageListeners(stats []relay.ListenerStats) []metrics.Listener {
	sums := []metrics.Listener{{Name: "rmr"}, {Name: "rmr-topics"}}
	for _, l := range stats {
		sum := &sums[0]
		if l.Topics {
			sum = &sums[1]
		}
		sum.BadInput += l.BadInput
		sum.Refused += l.Refused
		sum.Connections += l.Connections
		sum.Received += l.Received
	}
	return sums
}

// iceListeners sums the counters of the Ice listeners by name.
func iceListeners(stats []server.Stats) []metrics.Listener {
	by := map[string]metrics.Listener{}
	for _, s := range stats {
		sum := by[s.Listener]
		sum.Name = s.Listener
		sum.BadInput += s.BadInput
		sum.Refused += s.Refused
		sum.Connections += s.Connections
		by[s.Listener] = sum
	}
	return slices.SortedFunc(maps.Values(by), func(a, b metrics.Listener) int { return cmp.Compare(a.Name, b.Name) })
}

func (n *Node) certificateExpiries() metrics.Certificates {
	all := n.fileExpiries((*certs.Source).Ends)
	all.Client, all.Subscription = n.keeper.Ends()
	due := n.fileExpiries(func(s *certs.Source) (cert, authority time.Time) { return s.EndsIfDue(time.Now()) })
	due.Client, due.Subscription, due.Token = n.keeper.EndsIfDue()
	return metrics.Certificates{All: all, Due: due}
}

func (n *Node) fileExpiries(ends func(*certs.Source) (cert, authority time.Time)) (f metrics.Expiries) {
	if n.tls != nil {
		f.Cert, f.Authority = ends(n.tls)
	}
	if n.iceTLS == nil {
		return f
	}
	f.Ice, f.IceAuthority = ends(n.iceTLS)
	files := n.options.iceTLSFiles()
	if files.Cert == n.options.TLS.Cert {
		f.Ice = time.Time{}
	}
	if files.CA == n.options.TLS.CA {
		f.IceAuthority = time.Time{}
	}
	return f
}

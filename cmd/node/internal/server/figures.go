package server

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"floe/cmd/node/internal/metrics"
	"floe/transport/ice/server"
	"floe/transport/rmr/relay"
)

// metricsSnapshot collects the counters of all components for one scrape.
func (n *Node) figures() metrics.Figures {
	return metrics.Figures{
		Node: n.cluster.ID(), Version: n.options.Version,
		Budget: n.budget.Stats(),
		Events: n.hub.Stats(), Native: n.native.Stats(), Messages: n.relay.Stats(), Apps: n.manager.Apps(), View: n.cluster.View(), Cluster: n.cluster.Figures(),
		Standing: n.standing(), Listeners: n.listenerFigures(), Refused: n.face.Refused(), Outsiders: n.sockets.gate.counts(), Errors: n.http.Stats().Errors, OldCalls: n.nbi.Stats(), Secrets: n.certificateFigures(),
	}
}

func (n *Node) standing() metrics.Standing {
	s := metrics.Standing{Leads: n.cluster.IsLeader(), Ready: n.cluster.Ready() == nil, Changes: n.leaders.Load()}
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
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return nil
}

// listenerStats returns the counters of all listeners, summed by name.
func (n *Node) listenerFigures() []metrics.Listener {
	peer, api, rtg, nbi := n.port.Stats(), n.http.Stats(), n.manager.Stats(), n.nbi.Stats()
	all := []metrics.Listener{
		{Name: "peer", BadInput: peer.BadInput, Refused: peer.RefusedConns, Connections: peer.Conns, Peer: &metrics.PeerPort{DroppedPackets: peer.DroppedPackets, AcceptErrors: peer.AcceptErrors, RefusedCalls: peer.RefusedCalls}},
		{Name: "http", BadInput: api.BadInput, Refused: api.Refused, Connections: api.Connections},
		{Name: "rtg", BadInput: rtg.BadInput, Refused: rtg.RefusedConns, Connections: rtg.Connections},
		{Name: "nbi", BadInput: nbi.BadInput + nbi.BadConns, Refused: nbi.Refused, Connections: nbi.Connections},
	}
	all = append(append(all, sumByName(n.face.Stats())...), messageListeners(n.relay.Stats().Listeners)...)
	all = append(all, n.natsListeners()...)
	for i := range all {
		all[i].Peers = n.byPeer.figures(all[i].Name)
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

// sumByName sums the counters of the Ice listeners by name.
func sumByName(stats []server.Stats) []metrics.Listener {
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

func (n *Node) certificateFigures() metrics.Certificates {
	var f metrics.Certificates
	if n.tls != nil {
		f.Cert, f.Authority = n.tls.Ends()
	}
	if n.iceTLS == nil {
		return f
	}
	f.Ice, f.IceAuthority = n.iceTLS.Ends()
	files := n.options.iceTLSFiles()
	if files.Cert == n.options.TLS.Cert {
		f.Ice = time.Time{}
	}
	if files.CA == n.options.TLS.CA {
		f.IceAuthority = time.Time{}
	}
	return f
}

package server

import (
	"context"
	"time"

	"floe/cmd/node/internal/metrics"
	"floe/fsm"
	"floe/transport/nats"
)

// announceTime limits how long unreachable nodes delay a start.
const announceTime = time.Second

func (n *Node) makeNATS() error {
	o := n.options
	config := nats.Config{
		Node: n.cluster.ID(), Group: n.cluster, Native: n.native, Removed: n.isRemoved,
		MaxPayload: o.MessageSizeMax, SendTimeout: o.SendTimeout, Log: n.log.Named("nats"), Audit: n.audit,
	}
	if o.encrypted(nats.Listener) {
		config.TLS = n.tls.Server()
	}
	n.nats = nats.New(config)
	return nil
}

func (o *options) encryptedNATS(listener string) bool {
	return listener == nats.Listener && o.encrypted(listener)
}

// awaitSubscriptions fetches the NATS subscriptions of the other nodes, so that the first events published here reach
// them.
func (n *Node) awaitSubscriptions(ctx context.Context) {
	v := n.cluster.View()
	if v.Version < fsm.Version4 {
		return
	}
	var nodes []string
	for _, m := range v.Members {
		if m.ID != n.cluster.ID() && m.Address(nats.Listener) != "" {
			nodes = append(nodes, m.ID)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, announceTime)
	defer cancel()
	n.native.Announce(ctx, nodes)
}

// natsListeners returns the metrics of the NATS listener, if it is on.
func (n *Node) natsListeners() []metrics.Listener {
	if len(n.options.at[nats.Listener]) == 0 {
		return nil
	}
	s := n.nats.Stats()
	return []metrics.Listener{{Name: nats.Listener, BadInput: s.BadInput, Refused: s.Refused, Connections: s.Open}}
}

// NATSConfig holds the settings of the NATS listener.
type NATSConfig struct{}

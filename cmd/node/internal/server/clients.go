package server

import (
	"slices"

	"floe/cmd/node/internal/server/directory"
	"floe/transport/clients"
)

// makeDirectory creates the view of the cluster's clients. It reads the protocol adapters only once it is used.
func (n *Node) makeDirectory() error {
	n.directory = directory.New(directory.Config{
		Cluster: n.cluster, Others: n.others, Deliveries: n.hub.TopicStats,
		Connections: func() []clients.Client {
			return slices.Concat(n.nats.Clients(), n.http.Clients(), n.ice.Clients(), n.relay.Clients(), n.manager.Clients())
		},
	})
	return nil
}

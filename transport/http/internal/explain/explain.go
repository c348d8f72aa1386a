// Package explain tells users where an RMR message would go, or has gone, and why. It serves floe trace message and floe
// routes lookup. Start reading at [Messages.Predict].
package explain

import (
	"context"

	"floe/topics"
	"floe/transport/http/api"
)

// Messages explains messages from the point of view of one node. [Messages.Lookup] needs only Apps.
type Messages struct {
	Apps      Apps
	Endpoints Endpoints
	Cluster   Cluster
	// Subscribers returns a topic's connection-scoped subscribers, with a line of text for each node.
	Subscribers func(*topics.Topic) ([]api.TraceNative, []string)
}

// Apps lists the RMR applications of all nodes.
type Apps interface {
	Apps(ctx context.Context) []api.App
}

// Endpoints reports why the node's relay avoids an endpoint, or "".
type Endpoints interface {
	PassedOver(endpoint string) (why string)
}

// Cluster reports the node's id and the cluster's status.
type Cluster interface {
	ID() string
	Status(ctx context.Context) api.Status
}

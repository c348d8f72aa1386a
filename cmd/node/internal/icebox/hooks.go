package icebox

import (
	"context"
	"sync"

	"github.com/hashicorp/go-hclog"

	"floe/cmd/node/internal/server"
)

// hooks returns what the service adds to its node. They work once attach has been called.
func (in *instance) hooks() server.Hooks {
	h := server.Hooks{Prepare: in.importer.run}
	h.Run = func(ctx context.Context) {
		var tracking sync.WaitGroup
		if in.hosts != nil {
			tracking.Go(func() { in.hosts.track(ctx, in.Config.Join, in.resolve) })
		}
		in.importer.recordFirstTopic(ctx)
		tracking.Wait()
	}
	if in.service.Replica != nil {
		h.Resolve = in.resolve
		h.PeerHosts = func(log hclog.Logger) server.Hosts {
			in.hosts = newReplicaHosts(in.Config.Join, log)
			return in.hosts
		}
	}
	if in.InPlace {
		q := quorum{&in.parts}
		h.Propose, h.AwaitQuorum = q.propose, q.await
		joins := in.service.Replica == nil && len(in.Config.Join) > 0
		h.FirstStart = func() bool { return !joins && needsImport(in.parts.Cluster.View()) }
	}
	return h
}

// attach connects the hooks to the node, which must not run yet.
func (in *instance) attach(ctx context.Context) error {
	in.parts = in.node.Parts()
	in.importer.attach(ctx, in.Launch, in.parts)
	return in.registerPeerPort()
}

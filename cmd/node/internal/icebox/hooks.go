package icebox

import (
	"context"
	"fmt"
	"path/filepath"
	"sync"

	"github.com/hashicorp/go-hclog"

	"floe/cmd/node/internal/server"
	"floe/fsm"
	"floe/transport/ice/icestorm"
	"floe/transport/ice/proto"
)

// hooks returns what the service adds to its node. They work once attach has been called.
func (in *instance) hooks() server.Hooks {
	h := server.Hooks{Prepare: in.importer.run, NeedsImport: in.importer.isPending, RewordProblem: in.reword}
	h.Run = func(ctx context.Context) {
		var tracking sync.WaitGroup
		if in.hosts != nil {
			tracking.Go(func() { in.hosts.track(ctx, in.parts.Cluster, in.Config.Join, in.resolve) })
			tracking.Go(func() { in.members.run(ctx, in.parts.Cluster) })
		}
		if in.service.Replica != nil {
			tracking.Go(func() { in.remover.run(ctx) })
			tracking.Go(func() { in.remover.returnWhenListed(ctx, in.replicaNames()) })
		}
		in.importer.retireDatabase(ctx)
		tracking.Wait()
	}
	if in.service.Replica != nil {
		h.Addresses = map[string][]string{server.ReplicaNamesKey: in.replicaNames()}
		h.Prepare = func(ctx context.Context) error {
			in.remover.removeUnlisted(ctx) // once the last replica serves, the operator may stop another
			return in.importer.run(ctx)
		}
		h.Resolve = in.resolve
		h.PeerHosts = func(log hclog.Logger) server.Hosts {
			in.hosts = newReplicaHosts(in.Config.Join, log)
			return in.hosts
		}
	}
	if in.InPlace {
		h.Propose, h.AwaitQuorum = in.propose, quorum{&in.parts}.await
		joins := in.service.Replica == nil && len(in.Config.Join) > 0
		h.FirstStart = func() bool { return !joins && needsImport(in.parts.Cluster.View()) }
	}
	return h
}

// propose makes the change of an Ice client. Like IceStorm, a persistent service refuses a new subscriber that the
// database cannot hold: it would be lost on the way back.
func (in *instance) propose(ctx context.Context, op fsm.Op, from string) (fsm.Result, error) {
	if s, ok := op.(fsm.Subscribe); ok && in.service.Transient == nil {
		graph, id := in.parts.Cluster.View().Graph, s.Subscription.Identity
		err := icestorm.CheckKey(graph.Instance(), s.Topic, proto.Identity(id))
		if err != nil && graph.FindSubscription(s.Topic, id) == nil {
			return fsm.Result{}, fmt.Errorf("the subscriber's identity is too long: %w", err)
		}
	}
	return in.parts.Cluster.ProposeWhile(ctx, op, from, quorum{&in.parts}.patience())
}

// attach connects the hooks to the node, which must not run yet.
func (in *instance) attach(ctx context.Context) error {
	in.parts = in.node.Parts()
	in.importer.attach(ctx, in.Launch, in.parts)
	if in.service.Replica != nil {
		in.remover.attach(in.parts, in.replicas)
	}
	if in.hosts != nil {
		in.members = newMemberRecorder(in.hosts, filepath.Join(in.Config.DataDir, hostsFile))
		in.members.record(ctx, in.parts.Cluster.View())
	}
	return in.registerPeerPort()
}

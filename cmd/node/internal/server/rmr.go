package server

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"floe/cluster"
	"floe/cmd/node/internal/server/filesync"
	"floe/routing"
	"floe/transport/http/api"
	"floe/transport/nbi"
	"floe/transport/rmr/manager"
	"floe/transport/rmr/probe"
	"floe/transport/rmr/proto"
	"floe/transport/rmr/relay"
	"floe/transport/standing"
	"floe/transport/textfile"
)

// RMRConfig configures the route manager and the message relay.
type RMRConfig struct {
	RMRAllow       string
	NBIConfig      string
	RMRPublished   string
	RTGPublished   string
	SeedRoutes     string
	RoutesFile     string
	Probe          bool
	RefuseReserved bool
	RTGStandby     bool
	RTGKnownOnly   bool
	RTGComplete    bool
	RTGChunk       int
	AppExpire      time.Duration
}

// makeRMR creates the components for RMR applications: the message relay, the route manager and the endpoint prober.
func (n *Node) makeRMR() error {
	n.prober = probe.New(probe.Config{
		Cluster: n.cluster, Presence: n.presence, Looks: n.options.Probe, Log: n.log.Named("probe"),
	})
	n.prober.Connected = func(ctx context.Context) map[string]bool { return n.manager.Connected(ctx) }
	n.cluster.Handle(probe.Method, n.prober.Handle)
	_, budget := n.budget.Memory()
	n.relay = relay.New(relay.Config{
		QueueMemory: budget / 4, Cluster: n.cluster, Publish: n.publishMessage, Denied: n.denials.of("rmr"),
		Source: firstOrNone(n.sockets.published["rmr"]), Access: n.options.messages, Log: n.log.Named("rmr"),
		Conns: n.options.MaxConnections, PerAddress: n.options.MaxPerAddress, Observer: n.prober.Observer(),
	})
	n.bridge.send = n.relay.Send
	timing, err := cluster.ParseTiming(n.options.Timing)
	if err != nil {
		return err
	}
	n.files.first = &filesync.FirstRoutes{Flag: n.options.firstRoutesFlag(), Cluster: n.audited()}
	batched := n.audited()
	batched.propose = manager.BatchProposals(n.cluster)
	n.manager = manager.New(manager.Config{
		Cluster: batched, Lease: timing.Election * 2, Standby: n.options.RTGStandby, Complete: n.options.RTGComplete,
		Member: func() bool { return n.standing.Now().Decide(standing.Routing) != standing.Refuse },
		Chunk:  n.options.chunk(), Expire: n.options.AppExpire, KnownOnly: n.options.RTGKnownOnly, RIC: n.options.NBIConfig != "",
		AwaitStart: func(ctx context.Context) bool { return n.standing.awaitStart(ctx) == stageStarted },
		Presence:   n.presence, Log: n.log.Named("rtg"), PendingDir: filepath.Join(n.options.DataDir, "pending-apps"),
		Connections: n.options.MaxConnections, PerAddress: n.options.MaxPerAddress, Observer: n.prober.Observer(),
		AwaitedFile: n.files.first.Awaited,
	})
	n.files.routes = &filesync.Routes{
		Path: n.options.RoutesFile, Limit: RoutesLimit, Cluster: n.audited(), Log: n.log,
		Options: routing.Options{RefuseReserved: n.options.RefuseReserved},
	}
	n.files.seed = &filesync.Seed{
		Path: n.options.SeedRoutes, Limit: RoutesLimit, Options: n.files.routes.Options, Cluster: n.cluster, Log: n.log,
	}
	return nil
}

// publishMessage implements relay.Config.Publish.
func (n *Node) publishMessage(topic string, m *proto.Message) (relay.Reason, bool) {
	if n.standing.Now().Decide(standing.Traffic) == standing.Refuse {
		return relay.NotAllowed, false
	}
	return n.bridge.arrive(topic, m)
}

// chunk returns the value for manager.Config.Chunk.
func (c RMRConfig) chunk() int {
	if size := c.RTGChunk; size < 16<<20 {
		return size
	}
	return 0
}

func firstOrNone(list []string) string {
	if len(list) == 0 {
		return ""
	}
	return list[0]
}

// makeNBI creates the adapter for rtmgr's REST API, and the client that queries the RIC components that rtmgr queries.
func (n *Node) makeNBI() error {
	file, err := oldManagerFile(n.options.NBIConfig)
	if err != nil {
		return err
	}
	n.files.platform = &filesync.Platform{Path: n.options.NBIConfig, Config: file.Config, Cluster: n.audited(), Log: n.log}
	if info, err := os.Stat(n.options.NBIConfig); err == nil {
		n.files.platform.Modified = info.ModTime()
	}
	urls := file.URLs
	urls.Subscriptions = file.SubmgrURL(os.Getenv("PLT_NAMESPACE"))
	if urls.Subscriptions == "" && n.options.NBIConfig != "" {
		n.log.Info("submgr is not asked for existing subscriptions: set subscription.host in --nbi-config")
	}
	if at := n.sockets.published["nbi"]; len(at) > 0 && urls.Target == "" {
		urls.Target = "http://" + at[0] + "/ric/v1/handles/xapp-handle/"
	}
	n.sources = nbi.NewSources(nbi.SourcesConfig{
		Cluster: n.audited(), URLs: urls, Leads: n.cluster.IsLeader, LeaderChanged: n.cluster.LeaderChanged,
		Presence: n.presence, Reachable: n.manager.Reachable, Expire: n.options.AppExpire, Log: n.log.Named("nbi"),
	})
	config := nbi.Config{
		Cluster: n.audited(), Ready: n.cluster.Ready, Standing: &n.standing, Hosts: n.options.allowedHosts(),
		Log: n.log.Named("nbi"),
	}
	if target, err := url.Parse(urls.Target); err == nil {
		config.Hosts = append(config.Hosts, target.Hostname())
	}
	if urls.XApps != "" {
		config.XApps = n.sources
	}
	config.Connections, config.PerAddress = n.options.MaxConnections, n.options.MaxPerAddress
	config.Reachable, config.AwaitE2Ts = n.manager.Reachable, n.manager.AwaitE2Ts
	config.Unreachable = n.manager.Unreachable
	config.MayStayAway = n.manager.IsEndedGuest
	n.nbi = nbi.New(config)
	return nil
}

// oldManagerFile reads rtmgr's configuration file. An empty path gives an empty configuration.
func oldManagerFile(path string) (nbi.File, error) {
	if path == "" {
		return nbi.File{}, nil
	}
	text, err := textfile.Read(path)
	if err != nil {
		return nbi.File{}, fmt.Errorf("--nbi-config: %w", err)
	}
	file, err := nbi.ParseFile(textfile.Printable(text))
	if err != nil {
		return nbi.File{}, fmt.Errorf("--nbi-config %s: %w", path, err)
	}
	return file, nil
}

// serveRMR starts to accept connections on the RMR listeners.
func (n *Node) serveRMR(serve func(func() error)) {
	for _, l := range n.sockets.plain["rmr"] {
		serve(func() error { return n.relay.Serve(n.admit(l, standing.Routing)) })
	}
	for _, l := range n.sockets.plain["rmr-topics"] {
		serve(func() error { return n.relay.ServeTopics(n.admit(l, standing.Routing)) })
	}
	for _, l := range n.sockets.plain["rtg"] {
		serve(func() error { return n.manager.Serve(n.admit(l, standing.Routing)) })
	}
}

// stopRMR stops the route manager first, so that tables stop naming this node. The relay serves the senders until they
// have moved, and then drains the work in flight.
func (n *Node) stopRMR(ctx context.Context) {
	n.manager.Shutdown(ctx)
	if err := n.nbi.Shutdown(ctx); err != nil {
		n.log.Warn("nbi shutdown timed out", "error", err)
	}

	if v := n.cluster.View(); hasOtherNodes(v, n.cluster.ID()) {
		awaitSenders(ctx, n.relay.Stats, manager.TablesNameNodes(v))
	}
	if err := n.relay.Shutdown(ctx); err != nil {
		n.log.Warn("messages were still queued", "dropped", n.relay.Stats().Total.Dropped[relay.Stopped], "error", err)
	}
}

// runManager adapts manager.Run to the node's background tasks.
func (n *Node) runManager(ctx context.Context) error {
	n.manager.Run(ctx)
	return nil
}

// appsFace adapts the route manager to the HTTP server.
type appsFace struct{ *manager.Manager }

// Apps returns the RMR applications of all nodes.
func (f appsFace) Apps(ctx context.Context) []api.App {
	var out []api.App
	for _, a := range f.AllApps(ctx) {
		out = append(out, api.App{
			Name: a.Name, Address: a.Address, Node: a.Node, VersionSent: a.VersionSent, VersionAcked: a.VersionAcked,
			AgeSeconds: a.AgeSeconds, Error: a.Error, State: a.State, Source: a.Source, SourceIP: a.SourceIP, Alias: a.Alias,
		})
	}
	return out
}

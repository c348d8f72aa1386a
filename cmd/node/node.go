package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"floe/cluster"
	"floe/routing/derive"
	"floe/transport/certs"
	"floe/transport/delivery"
	"floe/transport/federation"
	"floe/transport/http"
	"floe/transport/ice"
	"floe/transport/ice/client"
	"floe/transport/native"
	"floe/transport/nbi"
	"floe/transport/rmr/manager"
	"floe/transport/rmr/probe"
	"floe/transport/rmr/relay"
	"floe/transport/wire"
)

// node is one running node: every part, in the order they are built. Each
// part knows those above it, none below.
type node struct {
	options *options
	log     hclog.InterceptLogger
	audit   hclog.Logger
	started time.Time

	tls        *certs.Source // nil: no certificates
	iceTLS     *certs.Source // of Ice over ssl; nil: none
	byPeer     byPeer
	port       *wire.Port
	sockets    *sockets
	cluster    *cluster.Node
	federation *federation.Federation
	sender     *client.Client
	budget     *delivery.Budget
	hub        *delivery.Hub
	face       *ice.Face
	native     *native.Native
	bridge     bridge
	relay      *relay.Relay
	manager    *manager.Manager
	prober     *probe.Prober
	nbi        *nbi.Server
	sources    *nbi.Sources
	oldManager derive.Config // of --nbi-config
	http       *http.Server
	starting   *http.Starting // serves the listeners of http from before the data is loaded
	httpEnds   []chan error   // what serving each of them ends with

	// listening is where each listener is, for people.
	listening map[string]string
	// leave is closed when the node left its cluster and has to end.
	leave     chan struct{}
	leaveOnce sync.Once
	stopping  atomic.Bool   // the faces are being stopped
	whole     chan struct{} // closed once events and messages are taken; see awaitState
	leaders   atomic.Uint64 // how many this node saw come
	// seedProblem says why the seed of routes can't be loaded; nil: it can.
	seedProblem atomic.Pointer[string]
	changes     *prometheus.HistogramVec
	settings    sync.Mutex // guards the options that change while the node runs
}

// build makes a node that listens and has its data, and only answers probes. On
// error nothing is left open.
func build(o *options) (*node, error) {
	n := &node{options: o, started: time.Now(), byPeer: newByPeer(), changes: newChanges(), leave: make(chan struct{}), whole: make(chan struct{}), listening: map[string]string{}}
	n.log, n.audit = newLoggers(o)
	for _, step := range []func() error{n.openTLS, n.openPort, n.openSockets, n.serveProbes, n.openCluster, n.makeFederation, n.openBudget, n.makeDelivery, n.makeIce, n.makeNative, n.makeRMR, n.makeNBI, n.makeHTTP} {
		if err := step(); err != nil {
			n.abandon()
			return nil, err
		}
	}
	n.serveReports() // of all parts, so not before they are there
	n.announce()
	return n, nil
}

// newLoggers returns the log, and that of audit lines, which no level turns off.
func newLoggers(o *options) (log hclog.InterceptLogger, audit hclog.Logger) {
	writing := new(sync.Mutex)
	named := func(name string, level hclog.Level) *hclog.LoggerOptions {
		return &hclog.LoggerOptions{Name: name, Level: level, Output: o.err, Mutex: writing, JSONFormat: o.text("log-format") == "json"}
	}
	return hclog.NewInterceptLogger(named("floe", hclog.LevelFromString(o.text("log-level")))), hclog.New(named("floe.audit", hclog.Info))
}

// abandon closes what was opened by a build that failed.
func (n *node) abandon() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if n.face != nil {
		_ = n.face.Shutdown(ctx) // the build's error is the one to tell
	}
	if n.manager != nil {
		n.manager.Shutdown(ctx)
	}
	if n.relay != nil {
		_ = n.relay.Shutdown(ctx)
	}
	if n.sender != nil {
		n.sender.Close(ctx)
	}
	if n.budget != nil {
		n.budget.Close()
	}
	if n.cluster != nil {
		_ = n.cluster.Close()
	}
	if n.starting != nil {
		n.starting.Close()
	}
	if n.sockets != nil {
		n.sockets.close()
	}
	if n.port != nil {
		_ = n.port.Shutdown(ctx)
	}
}

func (n *node) openPort() error {
	o := n.options
	advertise := o.text("advertise")
	if advertise != "" {
		advertise = net.JoinHostPort(advertise, "0")
	}
	options := n.peerTLS()
	options.BulkCall = 32 << 10 // 130 ms at 2 Mbit/s
	port, err := wire.Listen(wire.Config{Options: options, Bind: o.at["peer"][0], Advertise: advertise, Count: n.byPeer["peer"].Count, Log: n.log.Named("peer")})
	if err != nil {
		return err
	}
	n.port = port
	n.listening["peer"] = port.Addr().String()
	return nil
}

func (n *node) openSockets() error {
	host, _, err := net.SplitHostPort(n.port.Advertised())
	if err != nil {
		return err
	}
	n.sockets, err = openSockets(n.options, host, n.iceServerTLS(), newGate(n.options.allow, n.log.Named("access")), n.byPeer)
	if err != nil {
		return err
	}
	for name, at := range n.sockets.listening {
		n.listening[name] = at
	}
	return nil
}

// serveProbes starts the HTTP listeners, so that a liveness probe does not kill
// a node that is loading its data.
func (n *node) serveProbes() error {
	n.starting = http.NewStarting(n.httpTLS(), n.log.Named("http"))
	for name, serve := range map[string]func(net.Listener) error{"http": n.starting.Serve, "metrics": n.starting.ServeHealth} {
		for _, l := range n.sockets.plain[name] {
			end := make(chan error, 1)
			n.httpEnds = append(n.httpEnds, end)
			go func() { end <- serve(l) }()
		}
	}
	return nil
}

func (n *node) openCluster() error {
	o := n.options
	timing, err := cluster.ParseTiming(o.text("timing"))
	if err != nil {
		return usagef("--timing: %v", err)
	}
	key, err := gossipKey(o)
	if err != nil {
		return err
	}
	n.cluster, err = cluster.Open(cluster.Config{
		DataDir: o.text("data"),
		ID:      n.nodeID(),
		Network: cluster.Network{
			Raft: n.port.RaftLayer(), Gossip: n.port.GossipTransport(),
			Caller: n.port.Client(), Server: n.port, Address: n.port.Advertised(),
		},
		Addresses:         n.sockets.published,
		Join:              o.list("join"),
		JoinByToken:       o.encrypted("peer"),
		BootstrapExpect:   o.number("bootstrap-expect"),
		NonVoter:          o.text("non-voter") == "true",
		Instance:          o.text("ice-instance"),
		Timing:            timing,
		SnapshotThreshold: uint64(o.number("snapshot-threshold")),
		SnapshotInterval:  o.duration("snapshot-interval"),
		DiskStall:         o.duration("disk-stall"),
		AutoRemove:        cluster.AutoRemove{After: o.duration("auto-remove"), Min: o.number("auto-remove-min")}, // off is no duration: 0
		ExitOnDiskError:   o.text("on-storage-error") == "exit",
		GossipKey:         key,
		Program:           programVersion(),
		Log:               n.log,
	})
	if err != nil || n.isMember() { // a member that starts again shows no token
		return err
	}
	token, err := joinToken(o.flags)
	if err == nil {
		n.cluster.UseJoinToken(token)
	}
	return err
}

func (n *node) makeFederation() error {
	n.federation = federation.New(federation.Config{Group: n.cluster, LinkProxy: n.linkProxy})
	n.federation.Register(n.cluster.HandleOpen)
	return nil
}

func (n *node) makeHTTP() error {
	n.http = http.New(http.Config{
		TLS:      n.httpTLS(),
		Group:    n.audited(),
		Audit:    n.audit,
		Nodes:    nodesFace{n},
		Events:   eventsFace{n},
		Clusters: n.federation,
		Settings: settingsFace{n},
		Figures:  n.hub,
		Natives:  n.native,
		Cluster:  clusterFace{n},
		Apps:     appsFace{n.manager},
		Log:      n.log.Named("http"),

		EventTraces:   n.hub,
		MessageTraces: messageTraces{n.relay}, Endpoints: n.relay,

		OldManager: readOldManager,

		Hosts: n.options.allowedHosts(), EventSizeMax: n.options.size("message-size-max"),

		RefuseReserved: n.options.text("refuse-reserved") == "true",
		Program:        programVersion(),

		Collectors: []prometheus.Collector{&gatherer{look: n.figures}, n.changes},
	})
	n.starting.Attach(n.http)
	return nil
}

func (n *node) makeNative() error {
	o := n.options
	n.native = native.New(native.Config{
		Node:           n.cluster.ID(),
		Group:          n.cluster,
		Hub:            n.hub,
		Open:           n.openEvents,
		MessageSizeMax: o.size("message-size-max"),
		QueueEvents:    o.number("queue-events"),
		QueueBytes:     o.size("queue-bytes"),
		Log:            n.log.Named("native"),
	})
	n.hub.Tap(n.native)
	n.port.ServeStreams(n.serveStream)
	return nil
}

// announce tells the others where this node's listeners are.
func (n *node) announce() {
	if n.face != nil {
		n.sockets.published["ice"] = n.face.PublishedEndpoints()
	}
	n.cluster.SetAddresses(n.sockets.published)
}

// part is one thing that runs until its context ends.
type part struct {
	name string
	run  func(ctx context.Context) error
	stop context.CancelFunc
	done chan struct{}
}

// run runs the node until ctx ends, the node leaves, or a part fails. It
// returns how many events were left undelivered.
func (n *node) run(ctx context.Context) (left undelivered, err error) {
	failed := make(chan error, 16)
	core := n.startPart(failed, "cluster", n.cluster.Run)
	secrets := n.startPart(failed, "tls", n.runTLS)
	hub := n.startPart(failed, "delivery", n.hub.Run)
	exchange := n.startPart(failed, "native", n.native.Run)
	leaders := n.startPart(failed, "leaders", n.countLeaders)
	seed := n.startPart(failed, "seed", n.seedRoutes)
	manager := n.startPart(failed, "rtg", n.runManager)
	prober := n.startPart(failed, "probe", n.prober.Run)
	sources := n.startPart(failed, "nbi", n.runSources)
	state := n.startPart(failed, "state", n.awaitState)
	var faces sync.WaitGroup
	n.serveFaces(&faces, failed)

	select {
	case <-ctx.Done():
		n.log.Info("stopping")
	case <-n.leave:
		n.log.Info("stopping, as the node left its cluster")
	case err = <-failed:
		n.log.Error("stopping, as a part of the node failed") // how is said at the end, once
	}

	// The reverse of the start: nothing new comes in, what is queued goes
	// out, and only then the group is left and the data closed.
	timeout := n.options.duration("stop-timeout")
	limit, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	dropped := n.native.Stats().Dropped
	state.end()
	n.stopFaces(limit)
	faces.Wait()
	left = n.finishDelivery(limit)
	left.events += int(n.native.Stats().Dropped - dropped)
	sources.end()
	prober.end()
	manager.end()
	exchange.end()
	hub.end()
	seed.end()
	leaders.end()
	secrets.end()
	deadline, _ := limit.Deadline()
	n.cluster.StopBy(deadline)
	core.end()
	if shut := n.port.Shutdown(limit); shut != nil {
		n.log.Warn("the peer port did not end in time", "error", shut)
	}
	return left, errors.Join(err, firstError(failed, err))
}

// firstError is what a part said while it was being stopped.
func firstError(failed chan error, already error) error {
	select {
	case err := <-failed:
		if already == nil {
			return err
		}
	default:
	}
	return nil
}

func (n *node) startPart(failed chan<- error, name string, run func(context.Context) error) *part {
	p := &part{name: name, run: run, done: make(chan struct{})}
	ctx, cancel := context.WithCancel(context.Background())
	p.stop = cancel
	go func() {
		defer close(p.done)
		if err := run(ctx); err != nil {
			failed <- err
		}
	}()
	return p
}

func (p *part) end() {
	p.stop()
	<-p.done
}

// awaitState has events and messages taken once this node's state is whole. Before
// that they would miss the latest subscribers and routes.
func (n *node) awaitState(ctx context.Context) error {
	defer close(n.whole)
	if err := n.cluster.AwaitCurrent(ctx); err != nil && ctx.Err() == nil {
		n.log.Warn("events and messages go by this node's own copy of the state, which may lack the last changes before its start", "why", err)
	}
	if ctx.Err() == nil {
		n.hub.Resume()
	}
	return nil
}

// serveFaces serves every listener; those for events, messages and tables once the
// state is whole (see awaited).
func (n *node) serveFaces(wg *sync.WaitGroup, failed chan<- error) {
	serve := func(f func() error) {
		wg.Go(func() {
			if err := f(); err != nil && !n.stopping.Load() {
				failed <- err
			}
		})
	}
	for _, l := range n.sockets.ice {
		serve(func() error { return n.face.Serve(&awaited{l.Listener, n}, l.transport) })
	}
	for _, p := range n.sockets.packets {
		serve(func() error {
			<-n.whole
			return n.face.ServePacket(p)
		})
	}
	n.starting.Release()
	for _, end := range n.httpEnds {
		serve(func() error { return <-end })
	}
	n.serveRMR(serve)
	for _, l := range n.sockets.plain["nbi"] {
		serve(func() error { return n.nbi.Serve(l) })
	}
}

// awaited is a listener whose connections wait until the node's state is whole.
// For as long as it is outside of a cluster they are closed at once, so that
// their clients go on to the endpoints of other nodes.
type awaited struct {
	net.Listener
	node *node
}

// Accept is that of net.Listener.
func (a *awaited) Accept() (net.Conn, error) {
	for {
		c, err := a.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if !a.node.cluster.Outside() {
			<-a.node.whole
			return c, nil
		}
		_ = c.Close() // never used
	}
}

// stopFaces ends all listeners, within half of the time there is: a client
// that stands still must not take it from those that are owed events.
func (n *node) stopFaces(ctx context.Context) {
	n.stopping.Store(true) // a face that is asked to serve only now refuses, which is no failure
	deadline, _ := ctx.Deadline()
	ctx, cancel := context.WithTimeout(ctx, time.Until(deadline)/2)
	defer cancel()
	var all sync.WaitGroup
	all.Go(func() { n.stopRMR(ctx) })
	all.Go(func() {
		if err := n.http.Shutdown(ctx); err != nil {
			n.log.Warn("http did not end in time", "error", err)
		}
	})
	all.Go(func() {
		if err := n.face.Shutdown(ctx); err != nil {
			n.log.Warn("ice did not end in time", "error", err)
		}
	})
	all.Wait()
}

// left has the node end after it left its cluster.
func (n *node) leftCluster() { n.leaveOnce.Do(func() { close(n.leave) }) }

var errNoAddress = errors.New("no address is known of that node")

// openEvents opens a stream of native events to another node.
func (n *node) openEvents(ctx context.Context, id string) (native.Stream, error) {
	address, ok := n.cluster.PeerAddress(id)
	if !ok {
		return nil, fmt.Errorf("node %s: %w", id, errNoAddress)
	}
	return n.port.Client().OpenStream(ctx, address, eventStream, helloBytes(n.cluster.ID(), n.cluster.Identity().ClusterID, id))
}

package server

import (
	"context"
	"maps"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"floe/cluster"
	"floe/cluster/datadir"
	"floe/cluster/presence"
	"floe/cmd/node/internal/metrics"
	"floe/cmd/node/internal/server/credentials"
	"floe/cmd/node/internal/server/directory"
	"floe/cmd/node/internal/server/discard"
	"floe/cmd/node/internal/server/handover"
	"floe/cmd/node/internal/server/roomsurvey"
	"floe/transport/certs"
	"floe/transport/delivery"
	"floe/transport/federation"
	"floe/transport/http"
	"floe/transport/http/transient"
	"floe/transport/ice"
	"floe/transport/ice/client"
	"floe/transport/ice/discovery"
	"floe/transport/latest"
	"floe/transport/native"
	"floe/transport/nats"
	"floe/transport/nbi"
	"floe/transport/rmr/manager"
	"floe/transport/rmr/probe"
	"floe/transport/rmr/relay"
	"floe/transport/standing"
	"floe/transport/typed"
	"floe/transport/wire"
)

// Node is one running node. Its components are listed in the order in which they are built, and each depends only on
// earlier ones.
type Node struct {
	options *options
	log     hclog.InterceptLogger
	audit   hclog.Logger
	denials *denials
	gate    *gate
	started time.Time

	transient   *transient.Service // nil if the node keeps its state
	tls         *certs.Source      // nil without certificates
	iceTLS      *certs.Source      // for Ice over ssl; nil without certificates
	byPeer      peerCounters
	port        *wire.Port
	sockets     *sockets
	cluster     *cluster.Node
	federation  *federation.Federation
	discovery   *discovery.Plugin // nil without a discovery plug-in
	sender      *client.Client
	dedupe      *client.Dedupe
	budget      *delivery.Budget
	hub         *delivery.Hub
	values      *latest.Exchange
	handover    *handover.Service
	room        *roomsurvey.Survey
	counter     *discard.Counter
	presence    *presence.Watch
	keeper      *credentials.Keeper
	ice         *ice.Service
	native      *native.Native
	nats        *nats.Server
	bridge      bridge
	relay       *relay.Relay
	manager     *manager.Manager
	prober      *probe.Prober
	nbi         *nbi.Server
	sources     *nbi.Sources
	files       routeFiles
	directory   *directory.Directory
	status      statusSources
	http        *http.Server
	converter   *typed.Converter
	starting    *http.Starting // serves the HTTP listeners, even before the data is loaded
	httpResults []chan error   // the result of serving each HTTP listener

	held         heldDirs
	spool        string // the directory of the current spool
	setAside     atomic.Pointer[map[string]datadir.Aside]
	formerSpools formerSpools

	// listening maps each listener's name to its addresses, for display.
	listening map[string]string
	// leave is closed when the node has left its cluster and must stop.
	leave      chan struct{}
	leaveOnce  sync.Once
	standing   nodeStanding
	drainage   drainage
	heldDrops  heldDrops
	linkGrowth linkGrowth
	leaders    atomic.Uint64 // number of leader changes seen
	changes    *prometheus.HistogramVec
}

// New opens a node's listeners and loads its data. Until [Node.Run], the node responds only to health probes. On error
// nothing is left open.
func New(c Config) (*Node, error) {
	o, err := readOptions(c)
	if err != nil {
		return nil, err
	}
	pacer := processPacer()
	n := &Node{
		options: o, started: time.Now(), byPeer: newPeerCounters(), changes: newChanges(),
		leave: make(chan struct{}), listening: map[string]string{},
	}
	n.log, n.audit = newLoggers(o)
	n.limitMemory()
	n.transient = o.transientService(n.log)
	n.denials = newDenials(n.audit)
	n.gate = newGate(n.log.Named("access"))
	n.gate.secure.listWaivesCertificate = !n.options.IceBox && n.options.IceService.Communicator.SSL == nil
	for _, step := range []func() error{
		n.openTLS, n.openPort, n.openSockets, n.serveProbes, n.holdDataDir, n.openCluster, n.makePresence,
		n.makeFederation, n.openBudget,
		n.makeConverter, n.makeDelivery, n.makeValues, n.makeHandover, n.makeIce, n.makeNative, n.makeNATS, n.makeRMR, n.makeNBI, n.makeDirectory,
		n.makeKeeper, n.makeStatus, n.makeHTTP,
	} {
		if err := step(); err != nil {
			n.abandon()
			return nil, withBusyAddresses(err, c)
		}
	}
	pacer.budget.Store(n.budget)
	n.serveReports() // reports read all components, so this comes last
	n.announce()
	return n, nil
}

// Log returns the node's logger.
func (n *Node) Log() hclog.Logger { return n.log }

// Info describes where a node can be reached.
type Info struct {
	ID string
	// Listeners maps each listener's name to its addresses. Plain maps each plaintext listener to the remote networks
	// that may use it.
	Listeners map[string]string
	Plain     map[string][]string
	// HTTP is the published address of the API, "" if it is off.
	HTTP  string
	HTTPS bool
	// Warnings describes the listeners that bypass authentication.
	Warnings []string
	// Notes explains who can reach a node that runs in place of icebox.
	Notes []string
}

// Info describes the node's listeners.
func (n *Node) Info() Info {
	address := firstOrNone(n.sockets.published["http"])
	o := n.options
	warnings := o.listenerWarnings(n.cluster.View())
	return Info{n.cluster.ID(), n.listening, o.plainRanges(), address, o.encrypted("http"), warnings, o.accessNotes()}
}

// Reconfigure applies the log level, the queue limits, the stop wait and the snapshot threshold
// of c to a running node. Calls must not overlap.
func (n *Node) Reconfigure(c Config) error {
	n.log.SetLevel(hclog.LevelFromString(c.LogLevel))
	n.hub.SetQueue(queueLimits(c.QueueEvents, c.QueueBytes, c.QueuePolicy))
	n.native.SetQueue(c.QueueEvents, c.QueueBytes)
	n.options.stopWait.Store(int64(c.StopWait))
	if c.SnapshotThreshold == n.options.SnapshotThreshold {
		return nil
	}
	n.options.SnapshotThreshold = c.SnapshotThreshold
	return n.cluster.SetSnapshotThreshold(uint64(c.SnapshotThreshold))
}

// newLoggers returns the main logger and the audit logger, which ignores the log level.
func newLoggers(o *options) (log hclog.InterceptLogger, audit hclog.Logger) {
	writing := new(sync.Mutex)
	named := func(name string, level hclog.Level) *hclog.LoggerOptions {
		return &hclog.LoggerOptions{Name: name, Level: level, Output: o.LogOutput, Mutex: writing, JSONFormat: o.LogFormat == "json"}
	}
	return hclog.NewInterceptLogger(named("floe", hclog.LevelFromString(o.LogLevel))), hclog.New(named("floe.audit", hclog.Info))
}

// abandon closes the components of a node that will not run. Some may not exist yet.
func (n *Node) abandon() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if n.ice != nil {
		_ = n.ice.Shutdown(ctx) // the caller reports the original error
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
		n.restoreSpoolOwner()
	}
	n.held.release()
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

func (n *Node) openSockets() error {
	host, _, err := net.SplitHostPort(n.port.Advertised())
	if err != nil {
		return err
	}
	n.sockets, err = openSockets(n.options, host, n.iceServerTLS(), n.gate, n.byPeer)
	if err != nil {
		return err
	}
	maps.Copy(n.listening, n.sockets.listening)
	return nil
}

// serveProbes starts the HTTP listeners, so that a liveness probe does not kill
// a node that is loading its data.
func (n *Node) serveProbes() error {
	n.starting = http.NewStarting(n.httpTLS(), n.log.Named("http"))
	n.starting.LimitConnections(n.options.MaxConnections, n.options.MaxPerAddress)
	for name, serve := range map[string]func(net.Listener) error{"http": n.starting.Serve, "metrics": n.starting.ServeHealth} {
		for _, l := range n.sockets.plain[name] {
			end := make(chan error, 1)
			n.httpResults = append(n.httpResults, end)
			go func() { end <- serve(l) }()
		}
	}
	return nil
}

func (n *Node) makeHTTP() error {
	peerAddress, _ := n.cluster.PeerAddress(n.cluster.ID()) // a node knows its own
	n.http = http.New(http.Config{
		TLS:       n.httpTLS(),
		Cluster:   n.audited(),
		Audit:     n.audit,
		Denied:    n.denials.of("http"),
		Nodes:     nodesAPI{n},
		Standing:  &n.standing,
		Importing: n.importing,
		Serving:   n.standing.checks(standing.Probe),
		Behind:    n.nodesBehind,
		Events:    eventsAPI{n},
		Values:    n.hub.Values(),
		Patterns:  eventsAPI{n},
		Workers:   n.native.Workers,
		Converter: n.converter,
		Clusters:  n.federation,
		Settings:  n.options.Settings,
		Flags:     n.options.Flags,
		Figures:   n.hub,
		Failed:    n.hub.FailedDir(),
		Orphans:   n.hub,
		Backlogs:  backlogsAPI{n},
		Natives:   n.native,
		Traffic:   trafficAPI{n},
		Clients:   n.directory,
		Apps:      appsFace{n.manager},
		Log:       n.log.Named("http"),

		Peers:         n.cluster,
		EventTraces:   n.hub,
		NoJoinList:    len(n.options.Join) == 0,
		MessageTraces: messageTraces{n.relay}, Endpoints: n.relay,

		Certificates: n.tls, Principals: principalsAPI{n.keeper, n.federation}, ListCertificates: n.keeper.List,
		MemberCertificates: n.keeper.MemberCertificates,

		OldManager: readRtmgr, ExportIceStorm: n.exportIceStorm, FindIceTopic: n.findIceTopic, ProbeIceLink: n.probeIceLink,
		IceLinkWarning: n.sender.LinkWarning,

		Hosts: n.options.allowedHosts(), EventSizeMax: n.options.MessageSizeMax, Redeliver: n.redeliver, Absence: n.absence,
		StrictCost: n.options.IceService.Version.StrictCost,

		RefuseReserved: n.options.RefuseReserved,
		Program:        n.options.Version,
		PeerAddress:    peerAddress,
		FindOriginal:   n.findOriginal,
		Transient:      n.transient,
		MayScrape:      n.mayScrape,

		Collectors: []prometheus.Collector{metrics.NewCollector(n.metricsSnapshot), n.changes, n.denials.counts,
			unclaimedReplies(n.native.UnclaimedReplies),
			conversionFailures{n.converter}, valueMetrics{n.hub.Values()}},
	})
	n.starting.Attach(n.http)
	return nil
}

func (n *Node) makeNative() error {
	o := n.options
	n.native = native.New(native.Config{
		Node:           n.cluster.ID(),
		Cluster:        n.cluster,
		Hub:            n.hub,
		Open:           n.openEvents,
		OnStall:        onStall,
		Uptime:         n.cluster.Uptime,
		AckTimeout:     o.SendTimeout,
		MessageSizeMax: o.MessageSizeMax,
		QueueEvents:    o.QueueEvents,
		QueueBytes:     o.QueueBytes,
		Log:            n.log.Named("native"),
	})
	n.hub.Tap(n.native)
	n.port.ServeStreams(n.serveStream)
	return nil
}

// announce publishes this node's listener addresses to the cluster.
func (n *Node) announce() {
	if n.ice != nil {
		n.sockets.published["ice"] = n.ice.PublishedEndpoints()
	}
	n.cluster.SetAddresses(n.sockets.published)
}

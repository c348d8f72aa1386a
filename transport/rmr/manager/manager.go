// Package manager implements the RMR route manager protocol. RMR applications ("apps") request their route table and
// MEID map from it. It pushes both from the replicated state, and then every change, until each app has acknowledged
// them.
//
// Any node responds to a request from its local replica, with or without a leader. Later changes come from the one node
// that the replicated state assigns to the app, and only while that node holds a lease from the leader. If the node
// dies, the leader assigns its apps to other nodes. These dial the apps, because an app stops requesting once it has a
// table.
//
//	m := manager.New(manager.Config{Cluster: node, Lease: 1 * time.Second})
//	go m.Serve(listener)
//	go m.Run(ctx)
//	...
//	m.Shutdown(ctx)
//
// Start reading at session.go, the state machine for one app, and driver.go, which does its I/O. DESIGN.md explains the
// invariants.
package manager

import (
	"cmp"
	"context"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/wake"
	"floe/fsm"
	"floe/transport/internal/listen"
)

// Manager is the route manager of one node. It is safe for concurrent use.
type Manager struct {
	cfg           Config
	node          string
	log           hclog.Logger
	warnings      *listen.Log[string] // rate-limited per app
	gate          *listen.Gate
	limiters      *rateLimiters
	lease         lease
	tracker       *leaseTracker
	acks          ackQueue
	ended         endedQueue
	cache         *contentCache
	snapshot      atomic.Pointer[snapshot] // nil until there is a table
	snapshotIndex atomic.Uint64            // snapshot was built from a view of at least this log index
	refreshing    sync.Mutex               // held while a snapshot is built
	counters      counters
	standby       standbyState
	undeployed    sync.Map // the fsm.AppRef of each app whose process has outlived its entry in the RIC inventory
	ignored       sync.Map // the ignoredRequest of each *conn that has one

	leased      atomic.Bool // this node is one of the leaseholders
	leaseWake   wake.Signal // wakes keepLease
	trackerWake wake.Signal // wakes watchLeases

	provisionalSent wake.Signal // wakes commitEstablished

	addresses   atomic.Pointer[addressBook]
	leftPending []string // registration files left by an earlier process
	turns       turnstile
	storing     chan struct{}             // semaphore for writing a registration file
	storedAt    atomic.Pointer[time.Time] // when the last such write finished

	ctx    context.Context // canceled by Shutdown
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu        sync.Mutex
	closed    bool
	listeners map[net.Listener]struct{}
	conns     map[*conn]struct{}
	sessions  map[string]*driver
	resending map[string]bool // apps with a resend request in flight; true if another must follow
}

// New returns a Manager and registers its handlers for calls from other nodes. Start it with Run and Serve, and always
// call Shutdown.
func New(cfg Config) *Manager {
	cfg = cfg.withDefaults()
	m := &Manager{
		cfg: cfg, node: cfg.Cluster.ID(), log: cfg.Log, warnings: &listen.Log[string]{Logger: cfg.Log},
		gate:     listen.NewGate(cfg.Connections, cmp.Or(cfg.PerAddress, listen.PerAddress), cfg.Log),
		limiters: &rateLimiters{rate: cfg.Rate}, tracker: newLeaseTracker(),
		cache:     newContentCache(cfg.Cluster.ID(), cfg.Chunk),
		listeners: map[net.Listener]struct{}{}, conns: map[*conn]struct{}{},
		sessions: map[string]*driver{}, resending: map[string]bool{},
		turns:   make(turnstile, sessionsPerTurn),
		storing: make(chan struct{}, 1), standby: standbyState{asking: make(chan struct{}, 1)},
		leaseWake: wake.NewSignal(), trackerWake: wake.NewSignal(), acks: ackQueue{added: wake.NewSignal()},
		ended: endedQueue{added: wake.NewSignal()}, provisionalSent: wake.NewSignal(),
	}
	m.addresses.Store(&addressBook{})
	m.standby.entering.Store(cfg.Standby)
	m.leftPending = m.listPending()
	m.ctx, m.cancel = context.WithCancel(context.Background())
	cfg.Cluster.Handle(renewMethod, m.handleRenew)
	cfg.Cluster.Handle(resignMethod, m.handleResign)
	cfg.Cluster.Handle(servesMethod, m.handleServes)
	cfg.Cluster.Handle(resendMethod, m.handleResend)
	cfg.Cluster.Handle(awaitMethod, m.handleAwait)
	cfg.Cluster.Handle(reachMethod, m.handleReach)
	cfg.Cluster.Handle(appsMethod, m.handleApps)
	cfg.Cluster.Handle(modeMethod, m.handleMode)
	return m
}

// Run tracks the replicated state and renews this node's lease until ctx is done. On the leader it also watches the
// other nodes' leases. Run must be called on every node, even on one without a listener, because the leader considers a
// node dead if that node does not renew its lease.
func (m *Manager) Run(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(m.ctx, cancel)()
	var running sync.WaitGroup
	tasks := []func(context.Context){
		m.follow, m.keepLease, m.watchLeases, m.commitAcks, m.commitEnded, m.commitEstablished, m.resumePending, m.enterStandby,
	}
	for _, work := range tasks {
		running.Add(1)
		if started := m.spawn(func() { defer running.Done(); work(ctx) }); !started {
			running.Done()
		}
	}
	running.Wait()
}

// resignTimeout limits how long Shutdown waits for acknowledgements, and then for the leader.
const resignTimeout = time.Second

// Shutdown closes the listeners, stops all sessions and notifies the leader, which reassigns the apps at once. Shutdown
// waits briefly for tables in flight, because an app that finds its connection closed never acknowledges again. Call
// Shutdown before the cluster node stops. It returns at most a few seconds after ctx is done.
func (m *Manager) Shutdown(ctx context.Context) {
	m.stop()
	m.resign(ctx)
}

// Drain moves this node's apps to other nodes and stops unsolicited pushes. The node still responds to requests. If
// undo is set, the node serves apps again.
func (m *Manager) Drain(ctx context.Context, undo bool) {
	m.lease.decline(!undo)
	m.leaseWake.Notify()
	if !undo {
		m.resign(ctx)
		return
	}
	// Renew now, or the leader would reassign the apps that register here before the next renewal.
	if err := m.renew(ctx, time.Now()); err != nil {
		m.log.Debug("could not tell the leader that this node serves apps again", "error", err)
	}
}

// resign tells the leader that this node has stopped its unsolicited pushes.
func (m *Manager) resign(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, resignTimeout)
	defer cancel()
	if leader := m.cfg.Cluster.LeaderID(); leader != "" {
		if _, err := m.cfg.Cluster.Call(ctx, leader, resignMethod, nil); err != nil {
			m.log.Debug("could not tell the leader that this node has stopped serving apps", "error", err)
		}
	}
}

// stop stops everything except the handlers for calls from other nodes.
func (m *Manager) stop() {
	m.mu.Lock()
	m.closed = true
	for l := range m.listeners {
		_ = l.Close()
	}
	m.mu.Unlock()
	drivers := m.drivers()
	m.cancel()
	for _, d := range drivers {
		<-d.done
	}
	m.lease.decline(true)
	m.mu.Lock()
	conns := slices.Collect(maps.Keys(m.conns))
	m.mu.Unlock()
	closeAfterAcks(conns)
	m.wg.Wait()
}

// origin identifies the manager's own proposals in the audit log and the change history.
const origin = "route manager"

func (m *Manager) propose(ctx context.Context, timeout time.Duration, op fsm.Op, from string) (fsm.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return m.cfg.Cluster.Propose(ctx, op, from)
}

// spawn runs f in a goroutine that stop waits for. It returns false if the manager has stopped.
func (m *Manager) spawn(f func()) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return false
	}
	m.wg.Go(f)
	return true
}

// post starts the app's session if there is none. If r is not nil, post passes it to the session. It returns false if
// there are too many sessions or the manager has stopped.
func (m *Manager) post(name string, r *tableRequest) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return false
	}
	d := m.sessions[name]
	if d == nil {
		if len(m.sessions) >= m.cfg.Apps {
			return false
		}
		d = newDriver(m, name)
		m.sessions[name] = d
		m.wg.Go(d.run)
	}
	if r == nil {
		return true
	}
	select {
	case <-d.requests: // discard the pending request in favour of the newer one
	default:
	}
	d.requests <- r
	return true
}

// removeSession removes a session, unless a request is waiting for it.
func (m *Manager) removeSession(d *driver) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(d.requests) > 0 && !m.closed {
		return false
	}
	delete(m.sessions, d.session.name)
	return true
}

func (m *Manager) wakeAll() { m.wakeIf(func(*driver) bool { return true }) }

// wakeIf makes the selected sessions read their inputs again.
func (m *Manager) wakeIf(selected func(*driver) bool) {
	for _, d := range m.drivers() {
		if selected(d) {
			d.changed.Notify()
		}
	}
}

func (m *Manager) drivers() []*driver {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Collect(maps.Values(m.sessions))
}

func (m *Manager) driver(name string) *driver {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.sessions[name]
}

// Serve accepts connections from apps until Shutdown closes l, and then returns nil. It may be called for several
// listeners.
func (m *Manager) Serve(l net.Listener) error {
	if added := m.addListener(l); !added {
		return l.Close()
	}
	_ = m.gate.Serve(m.ctx.Done(), l.Accept, m.accept) // fails only once l is closed
	return nil
}

func (m *Manager) addListener(l net.Listener) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return false
	}
	m.listeners[l] = struct{}{}
	return true
}

func (m *Manager) accept(nc net.Conn) {
	c := newConn(m, nc)
	c.accepted = true
	if added := m.addConn(c); !added {
		m.gate.Release(nc)
	}
}

// addConn starts to read from c. If the manager has stopped, it closes c and returns false.
func (m *Manager) addConn(c *conn) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		c.close()
		return false
	}
	m.conns[c] = struct{}{}
	m.wg.Go(c.read)
	return true
}

func (m *Manager) removeConn(c *conn) {
	c.close()
	m.ignored.Delete(c)
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, ok := m.conns[c]; ok && c.accepted {
		m.gate.Release(c.nc)
	}
	delete(m.conns, c)
}

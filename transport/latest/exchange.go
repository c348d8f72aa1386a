package latest

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/wake"
	"floe/fsm"
)

const (
	// checkEvery is how often the clock is read while a topic has the policy. It is well below minPause.
	checkEvery = 250 * time.Millisecond
	beatEvery  = time.Second
	// refreshEvery is the least time between two checks of the view. The state may change thousands of times per second.
	refreshEvery = 10 * time.Millisecond

	// saveEvery is the time between two writes, unless a stable value has changed. saveRest is the least pause between them.
	saveEvery = time.Second
	saveRest  = 100 * time.Millisecond
	// maxSaveRetry limits the pause after a failed write, whose retry writes all values.
	maxSaveRetry = 10 * time.Second
)

// Cluster is the part of the cluster that an [Exchange] needs. *cluster.Node implements it.
type Cluster interface {
	ID() string
	View() *fsm.View
	Changed() <-chan struct{}
	Read(ctx context.Context) (*fsm.View, error)
	LeaderID() string
	LeaderChanged() <-chan struct{}
	Term() uint64
	LastContact() (time.Duration, bool)
}

// ExchangeConfig configures an [Exchange]. All fields are required.
type ExchangeConfig struct {
	Store   *Store
	Cluster Cluster
	// Open opens a stream to another node, which passes its end to [Exchange.Serve].
	Open func(ctx context.Context, node string) (Stream, error)
	// Dir is the node's data directory.
	Dir string
	Log hclog.Logger
}

// Exchange connects a store to its cluster and to its disk. While any topic has the policy, it keeps a stream from each other member.
type Exchange struct {
	config ExchangeConfig
	store  *Store
	// greeted fires when another node opens a stream. It may have just started, so the stream from it waits no longer.
	greeted wake.Broadcast

	// stopping makes the saver write its last record, and saved is closed once it has ended.
	stopping wake.Signal
	saved    chan struct{}

	mu    sync.Mutex
	peers map[string]*peer
}

// NewExchange returns an exchange for a store that is not in use yet. It reads the node's files.
func NewExchange(config ExchangeConfig) *Exchange {
	f := directory(config.Dir).read()
	if f.damage != "" {
		config.Log.Error("the saved latest values are not used", "problem", f.damage)
	}
	config.Store.resume(config.Cluster.ID(), f)

	return &Exchange{config: config, store: config.Store, peers: map[string]*peer{}, stopping: wake.NewSignal(), saved: make(chan struct{})}
}

// Run follows the cluster until ctx is done, and returns nil. It does not wait for a write, which can hang with its disk; see
// [Exchange.Stop].
func (e *Exchange) Run(ctx context.Context) error {
	var streams sync.WaitGroup
	defer streams.Wait()
	streams.Go(func() { e.loadWhenCurrent(ctx) })
	go e.keepSaving(ctx)

	var beaten time.Time
	var followed *fsm.View
	for ctx.Err() == nil {
		changed, elected := e.config.Cluster.Changed(), e.config.Cluster.LeaderChanged()
		view, began := e.config.Cluster.View(), time.Now()
		inUse := len(view.LatestPeriods) > 0

		e.store.watchForPauses(inUse)
		e.followLeader()
		if view != followed {
			followed = view
			e.store.refresh()
			e.store.load(false)
			e.followMembers(ctx, view, &streams)
		}
		if began.Sub(beaten) >= beatEvery {
			beaten = began
			e.store.beat()
		}

		wake.After(ctx, min(refreshEvery+4*time.Since(began), checkEvery), elected)
		if inUse {
			wake.After(ctx, checkEvery, changed, elected)
		} else {
			wake.On(ctx, changed, elected)
		}
	}
	return nil
}

func (e *Exchange) followLeader() {
	c := e.config.Cluster
	next := following
	switch c.LeaderID() {
	case "":
		next = alone
	case c.ID():
		next = leading
	}

	withoutLeader, _ := c.LastContact()
	e.store.setRole(next, c.Term(), withoutLeader)
}

// loadWhenCurrent loads the files even if the view stays behind them, as it does after a recovery that has dropped changes.
func (e *Exchange) loadWhenCurrent(ctx context.Context) {
	for wake.After(ctx, checkEvery) && !e.store.load(false) {
		if _, err := e.config.Cluster.Read(ctx); err == nil {
			e.store.load(true)
		}
	}
}

// keepSaving writes the changes until ctx is done, or until it has written the last record of a stop.
func (e *Exchange) keepSaving(ctx context.Context) {
	defer close(e.saved)
	running, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		wake.On(running, e.stopping)
		stop()
	}()

	j, backoff := &e.store.journal, wake.Backoff{Min: saveEvery, Max: maxSaveRetry}
	var began time.Time
	failing := false
	for wake.On(running, j.due) && wake.After(running, saveEvery-time.Since(began), j.urgent) {
		began = time.Now()
		select { // this write serves it
		case <-j.urgent:
		default:
		}

		err := e.store.save(directory(e.config.Dir), false)
		if err != nil && !failing {
			e.config.Log.Error("the latest values cannot be saved; their files are deleted until a write succeeds", "error", err)
		}
		failing = err != nil
		if failing {
			wake.After(running, backoff.Next())
		} else {
			backoff.Reset()
			wake.After(running, saveRest)
		}
	}

	if ctx.Err() != nil {
		return
	}
	if err := e.store.save(directory(e.config.Dir), true); err != nil {
		e.config.Log.Error("the latest values cannot be saved, so only the other nodes have them", "error", err)
	}
}

// AwaitValues returns once this node has the values of all members that it can reach, or when ctx is done. [Exchange.Run] must be
// running.
func (e *Exchange) AwaitValues(ctx context.Context) {
	e.store.load(false)
	for {
		progress := e.store.progress.Next()
		if e.hasHeardAll() || !wake.On(ctx, progress) {
			return
		}
	}
}

// Stop gives the values to the other nodes, and saves them. It waits for both until ctx is done. No event may be published afterwards,
// and [Exchange.Run] must still be running.
func (e *Exchange) Stop(ctx context.Context) {
	handingOver := ctx
	if deadline, limited := ctx.Deadline(); limited { // a silent node must leave time for the disk
		var cancel context.CancelFunc
		handingOver, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}

	e.store.beginStop()
	for {
		progress := e.store.progress.Next()
		if e.store.isHandedOver() || !wake.On(handingOver, progress) {
			break
		}
	}

	e.stopping.Notify()
	wake.On(ctx, e.saved)
}

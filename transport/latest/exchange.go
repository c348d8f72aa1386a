package latest

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/atomicfile"
	"floe/cluster/helddir"
	"floe/cluster/wake"
	"floe/fsm"
)

const (
	fileName = "latest-values"

	// checkEvery is how often the clock is read while a topic has the policy. It is well below minPause.
	checkEvery = 250 * time.Millisecond
	beatEvery  = time.Second
	// refreshEvery is the least time between two passes over the topics. The state may change thousands of times per second.
	refreshEvery = 10 * time.Millisecond
)

// Cluster is the part of the cluster that an [Exchange] needs. *cluster.Node implements it.
type Cluster interface {
	ID() string
	View() *fsm.View
	Changed() <-chan struct{}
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

// Exchange connects a store to its cluster. While any topic has the policy, it keeps a stream from each other member.
type Exchange struct {
	config ExchangeConfig
	store  *Store
	// greeted fires when another node opens a stream. It may have just started, so the stream from it waits no longer.
	greeted wake.Broadcast

	mu    sync.Mutex
	peers map[string]*peer
	// unloaded is the rest of the file, or nil once that is deleted.
	unloaded *saved
}

// NewExchange returns an exchange for a store that is not in use yet. It reads the values of the last stop.
func NewExchange(config ExchangeConfig) *Exchange {
	e := &Exchange{config: config, store: config.Store, peers: map[string]*peer{}}

	content, err := os.ReadFile(e.path())
	if err == nil {
		e.unloaded, err = decodeSaved(content)
	}
	if err == nil {
		e.store.succeed(e.unloaded)
	} else if !errors.Is(err, fs.ErrNotExist) {
		e.config.Log.Error("the latest values of the last stop cannot be read", "file", e.path(), "error", err)
	}
	return e
}

func (e *Exchange) path() string { return filepath.Join(e.config.Dir, fileName) }

// Run follows the cluster until ctx is done, and returns nil.
func (e *Exchange) Run(ctx context.Context) error {
	var streams sync.WaitGroup
	defer streams.Wait()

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
			e.loadFile()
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

// loadFile deletes the file once its values are loaded. After a crash, it would bring back values that were replaced since.
func (e *Exchange) loadFile() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.unloaded == nil {
		return
	}

	err := e.store.load(e.unloaded)
	if len(e.unloaded.frames) == 0 {
		e.unloaded = nil
		err = cmp.Or(err, helddir.Remove(e.path()), atomicfile.SyncDir(e.config.Dir))
	}
	if err != nil {
		e.config.Log.Error("the latest values of the last stop cannot be loaded", "file", e.path(), "error", err)
	}
}

// AwaitValues returns once this node has the values of all members that it can reach, or when ctx is done. [Exchange.Run] must be
// running.
func (e *Exchange) AwaitValues(ctx context.Context) {
	e.loadFile()
	for {
		progress := e.store.progress.Next()
		if e.hasHeardAll() || !wake.On(ctx, progress) {
			return
		}
	}
}

// Stop gives the values to the other nodes, or else writes them to a file. It waits for those nodes until ctx is done. No event may
// be published afterwards, and [Exchange.Run] must still be running.
func (e *Exchange) Stop(ctx context.Context) {
	e.store.beginStop()
	taken := e.awaitHandOver(ctx)

	e.mu.Lock()
	defer e.mu.Unlock()
	rest := e.unloaded
	e.unloaded = nil
	if taken {
		return // a file that is not loaded yet stays as it is
	}

	f := e.store.save()
	if rest != nil {
		f.frames = append(f.frames, rest.frames...)
	}
	if err := atomicfile.Write(e.path(), f.encode()); err != nil {
		e.config.Log.Error("the latest values are lost, because no other node has taken them and they cannot be saved", "error", err)
	}
}

func (e *Exchange) awaitHandOver(ctx context.Context) bool {
	for {
		progress := e.store.progress.Next()
		taken, final := e.store.handedOver()
		if final || !wake.On(ctx, progress) {
			return taken
		}
	}
}

package delivery

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/transport/delivery/internal/backlog"
	"floe/transport/delivery/internal/spool"
	"floe/transport/internal/failed"
)

// DefaultMemory is the default size of a [Budget], in bytes.
const DefaultMemory = 256 << 20

// BudgetConfig configures a [Budget]. All fields are optional.
type BudgetConfig struct {
	// Memory limits the bytes that all queues together keep in memory. The default is DefaultMemory.
	Memory int64
	// SpoolDir is the spool's directory. It is created on first use; its parent must exist.
	SpoolDir string
	// DataDir is an existing directory outside the spool. With it, reports of lost events outlast a restart, and a
	// deleted spool is reported.
	DataDir string
	// SpoolBytes limits the size of the spool. Zero disables writing to it.
	SpoolBytes int64
	// Sync keeps the backlogs of a Hub's receivers through a crash, except for the events of this last period and those
	// being delivered. If it is zero, only [Hub.Save] keeps them.
	Sync time.Duration
	// Stall is how long a disk operation may take before the spool counts as hung. The default is 5 s.
	Stall time.Duration
	// Log receives spool failures and drops. It may be nil.
	Log hclog.Logger
}

// Owner connects a queue in a [Budget] to the code that uses the queue.
type Owner struct {
	// Kind is "subscriber", "link", "stream" or "node". Together with Topic and Name, one of which may be empty, it
	// identifies the queue to operators.
	Kind, Topic, Name string
	// Client, if set, returns the name and address of the client that reads the queue. Either may be empty. It is
	// called without the lock.
	Client func() (name, address string)
	// Lock guards the queue.
	Lock sync.Locker
	// Changed is called without the lock after the budget has read events back from the spool or dropped some. It must
	// not block.
	Changed func()
	// DroppedEntry, if set, is called under the lock with each waiting event or bundle that is dropped from memory, and its tag.
	DroppedEntry func(ev *Event, tag uint64)

	group string // the name of a durable queue group, whose Kind is "subscriber"
}

// Budget limits the total memory of a node's event queues. An event counts once, however many queues hold it. Near the
// limit, the largest backlogs move to the spool. When the spool is full too, they lose their oldest events. A Budget
// runs goroutines only while it has such work. It is safe for concurrent use.
type Budget struct {
	config BudgetConfig
	store  *backlog.Store
	health health
	losses losses
	failed *failed.Dir
	saved  atomic.Pointer[[]*savedBacklog] // not resumed yet; replaced under the hub's lock

	orphans atomic.Pointer[orphanage] // replaced under the hub's lock

	// recording is a semaphore with one slot, for the receiver that is in writeFailed. The budget does not count its
	// lines, so other receivers must not prepare theirs meanwhile.
	recording chan struct{}

	stopKeeping func() // see keepLosses; may be nil
}

// NewBudget returns a budget without queues. If it has a spool directory, call [Budget.Open] before the first use and
// [Budget.Close] after the last.
func NewBudget(c BudgetConfig) *Budget { return newBudget(c, spool.Dir(c.SpoolDir)) }

func newBudget(c BudgetConfig, dir spool.FS) *Budget {
	if c.Memory <= 0 {
		c.Memory = DefaultMemory
	}
	if c.SpoolDir == "" {
		c.SpoolBytes = 0
	}
	if c.SpoolBytes == 0 {
		c.Sync = 0
	}
	if c.Log == nil {
		c.Log = hclog.NewNullLogger()
	}
	c.Stall = cmp.Or(max(c.Stall, 0), 5*time.Second)
	if c.DataDir != "" {
		dir = c.twinned(dir)
	}
	b := &Budget{config: c, health: health{log: c.Log}, failed: failed.In(c.SpoolDir), recording: make(chan struct{}, 1)}
	b.store = backlog.New(backlog.Config{
		FS: dir, Memory: c.Memory, SpoolBytes: c.SpoolBytes, Sync: c.Sync, Stall: c.Stall, Beside: b.failed.MeasureIfDue,
		Failed: b.health.failed, Full: b.health.full, Corrupt: func() { b.health.errors.Add(1) },
		LostSaved: func(owner []byte, events int, cause error) {
			b.reportDrop(new(parseOwner(owner)).describe(), events, cause)
		},
	})
	b.setSaved(nil)
	b.setOrphans(nil)
	return b
}

func (b *Budget) savedBacklogs() []*savedBacklog { return *b.saved.Load() }

func (b *Budget) setSaved(saved []*savedBacklog) { b.saved.Store(&saved) }

// Open loads the backlogs that the previous process left in the spool, for [Hub.Resume] to deliver. Files that belong
// to none of them are deleted in the background.
func (b *Budget) Open() error {
	if b.config.DataDir != "" {
		b.stopKeeping = b.keepLosses()
	}
	if err := b.failed.Load(); err != nil {
		return err
	}
	found, err := b.store.Open()
	if err != nil {
		return err
	}
	var saved []*savedBacklog
	var orphans []*orphan
	for _, s := range found.Saved {
		switch next := (&savedBacklog{parseOwner(s.Owner), s.Cursor}); {
		case next.Durable && next.events() == 0:
			s.Cursor.Close()
		case next.Orphan:
			orphans = append(orphans, settledOrphan(*next))
		default:
			saved = append(saved, next)
		}
	}
	b.setSaved(saved)
	b.setOrphans(orphans)
	b.health.noteSetAside(found.SetAside)
	switch {
	case found.Corrupt != nil:
		b.reportManifest(found.Corrupt, len(saved)+len(orphans))
	case !found.Clean && slices.ContainsFunc(saved, func(s *savedBacklog) bool { return !s.Durable }):
		b.config.Log.Warn("the node did not stop cleanly, so its backlogs may lack the events of the last moments")
	case found.Discarded > 0 && !found.Clean && b.config.Sync == 0: // otherwise they were delivered, or were for streams
		b.config.Log.Warn("discarding spooled events that were not saved for a receiver", "bytes", found.Discarded)
	}
	return nil
}

// Close stops the budget's goroutines and unlocks the spool.
func (b *Budget) Close() {
	b.store.Close()
	b.stopKeepingLosses()
}

// stopKeepingLosses saves the last reports. It may be called more than once.
func (b *Budget) stopKeepingLosses() {
	if b.stopKeeping != nil {
		b.stopKeeping()
	}
}

// NewQueue returns an empty queue that is charged to the budget until it is closed.
func (b *Budget) NewQueue(l Limits, owner Owner) *Queue {
	q := &Queue{limits: l, budget: b, store: b.store, owner: owner}
	q.attach(b.store.NewLog(false))
	return q
}

// backlogged returns the queues that have waiting events.
func (b *Budget) backlogged() (queues []*Queue) {
	for _, r := range b.store.Readers() {
		if ref, ok := r.(*queueRef); ok {
			queues = append(queues, ref.Load())
		}
	}
	return queues
}

// Now is the clock of the queues. It returns Unix nanoseconds, and is monotonic.
func (b *Budget) Now() int64 { return b.store.Now() }

// Memory returns the bytes that queues hold in memory, and the limit.
func (b *Budget) Memory() (used, limit int64) { return b.store.Memory(), b.config.Memory }

// Spool returns the bytes in the spool, and the limit. That is less than configured if free disk space is short.
func (b *Budget) Spool() (used, limit int64) { return b.store.Spool() }

// Pace applies backpressure. Call it without locks after offering an event to its queues. If the event added to a
// backlog while memory was full, Pace flushes burst, which may be nil, and waits until memory has been freed. A
// publisher that is faster than the disk thus slows to the disk's speed and loses nothing. If the disk is fast, that
// happens earlier to a connection that outruns all receivers of a topic. Datagrams have no burst, and would be lost.
func (b *Budget) Pace(ev *Event, burst *Burst) {
	switch e := ev.core(); {
	case e.Congested():
		if burst != nil {
			burst.Flush()
		}
		b.store.AwaitMemory()
	case e.Outruns() && burst != nil:
		burst.Flush()
		b.store.AwaitWrite()
	}
}

// Enforce is Pace for a publisher that must not wait: it drops events instead.
func (b *Budget) Enforce(ev *Event) {
	if ev.core().Congested() {
		b.store.FreeMemory()
	}
}

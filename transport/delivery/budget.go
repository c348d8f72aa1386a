package delivery

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/transport/delivery/internal/spool"
)

// DefaultMemory is the default size of a [Budget], in bytes.
const DefaultMemory = 256 << 20

// BudgetConfig configures a [Budget]. All fields are optional.
type BudgetConfig struct {
	// Memory limits the bytes that all queues together keep in memory. The default is DefaultMemory.
	Memory int64
	// SpoolDir is the spool's directory. It is created on first use; its parent must exist.
	SpoolDir string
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
	// Dropped, if set, is called under the lock with the tag of each waiting event that is dropped from memory.
	Dropped func(tag uint64)
}

// Budget limits the total memory of a node's event queues. An event counts once, however many queues hold it. Near the
// limit, the largest backlogs move to the spool. When the spool is full too, they lose their oldest events. A Budget
// runs goroutines only while it has such work. It is safe for concurrent use.
//
// Lock order: committing, writing, dropping, an owner's lock, mu.
type Budget struct {
	config BudgetConfig
	start  time.Time
	spool  *spool.Spool

	used     atomic.Int64 // bytes in memory
	excess   atomic.Int64 // bytes tolerated beyond the limit; see survey
	alarm    atomic.Int64 // the keeper is woken when used exceeds this
	capacity atomic.Int64 // spool size limit, adjusted for free disk space
	count    atomic.Int64 // number of queues
	spooling atomic.Int64 // number of queues with events in the spool
	spans    atomic.Int64 // number of their spans

	keeper, reader, syncer, deleter worker
	writes, reads, syncs, deletes   *lane
	health                          health

	writing  sync.Mutex  // held while events are moved to the spool
	draining bool        // the keeper is spooling until usage falls to lowMark
	space    spool.Space // as last measured, less what was written since
	writeErr error       // last write error; writes fail with it until retryAt
	retryAt  time.Time

	committing sync.Mutex     // held while the manifest is replaced
	saved      []spool.Loaded // backlogs of the previous process that are not resumed yet
	stuckSince time.Time      // see grantWithoutManifest
	outdated   atomic.Bool    // the manifest lacks a change of the spans
	watching   atomic.Bool    // the timer of watchBacklogs is running

	dropping sync.Mutex

	mu      sync.Mutex
	queues  map[*Queue]struct{}
	created int
	toRead  []*Queue
}

// NewBudget returns a budget without queues. If it has a spool directory, call [Budget.Open] before the first use and
// [Budget.Close] after the last.
func NewBudget(c BudgetConfig) *Budget {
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
	b := &Budget{config: c, start: time.Now(), queues: map[*Queue]struct{}{}}
	b.keeper.step, b.reader.step, b.syncer.step, b.deleter.step = b.keep, b.readNext, b.syncStep, b.deleteNext
	b.writes, b.reads, b.syncs, b.deletes = newLane(c.Stall), newLane(c.Stall), newLane(c.Stall), newLane(c.Stall)
	b.health.log = c.Log
	b.spool = spool.New(c.SpoolDir, b.deleter.wake)
	b.alarm.Store(b.mark(highMark))
	return b
}

// Open loads the backlogs that the previous process left in the spool, for [Hub.Resume] to deliver. Files that belong
// to none of them are deleted in the background.
func (b *Budget) Open() error {
	var found spool.Found
	if err := b.writes.do(func() (err error) { found, err = b.spool.Load(); return err }, nil); err != nil {
		return err
	}
	b.saved = found.Backlogs
	switch {
	case found.Corrupt != nil:
		b.health.lost(found.Corrupt)
	case !found.Clean && len(found.Backlogs) > 0:
		b.config.Log.Warn("the node did not stop cleanly, so its backlogs may lack the events of the last moments")
	case found.Discarded > 0:
		b.config.Log.Warn("discarding spooled events that were not saved for a receiver", "bytes", found.Discarded)
	}
	b.writing.Lock()
	defer b.writing.Unlock()
	_, _ = b.measure() // measure logs its errors, and the node can run without the spool
	b.keeper.wake()
	return nil
}

// Close stops the budget's goroutines and unlocks the spool.
func (b *Budget) Close() {
	b.stopWorkers()
	_ = b.writes.do(func() error { b.spool.Close(); return nil }, nil) // a hung spool is unlocked at exit
}

func (b *Budget) stopWorkers() {
	b.reads.abort()
	b.deletes.abort()
	for _, w := range []*worker{&b.syncer, &b.keeper, &b.reader, &b.deleter} {
		w.stop()
	}
}

// NewQueue returns an empty queue that is charged to the budget until it is closed.
func (b *Budget) NewQueue(l Limits, owner Owner) *Queue { return b.newQueue(l, owner, nil) }

func (b *Budget) newQueue(l Limits, owner Owner, r *Receiver) *Queue {
	q := &Queue{limits: l, budget: b, owner: owner, receiver: r}
	q.sent.budget, q.head.budget, q.spooled.cache.budget, q.tail.budget = b, b, b, b
	b.mu.Lock()
	defer b.mu.Unlock()
	b.created++
	q.order, b.queues[q] = b.created, struct{}{}
	b.count.Store(int64(len(b.queues)))
	return q
}

func (b *Budget) remove(q *Queue) {
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.queues, q)
	b.count.Store(int64(len(b.queues)))
}

func (b *Budget) all() []*Queue {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Collect(maps.Keys(b.queues))
}

// Now is the clock of the queues. It returns Unix nanoseconds, and is monotonic.
func (b *Budget) Now() int64 { return b.start.UnixNano() + int64(time.Since(b.start)) }

// Memory returns the bytes that queues hold in memory, and the limit.
func (b *Budget) Memory() (used, limit int64) { return b.used.Load(), b.config.Memory }

// Watermarks of memory use, in sixteenths of the limit.
const (
	idleMark = 1  // above this, the publishers of a topic take turns
	poolMark = 4  // above this, event buffers are not reused
	lowMark  = 8  // spooling stops
	highMark = 14 // spooling starts
	dropMark = 15 // dropping stops
	fullMark = 16 // publishers wait for the spool; if it accepts nothing, dropping starts
	hardMark = 18 // dropping starts for publishers that cannot wait
)

func (b *Budget) mark(sixteenths int64) int64 { return b.config.Memory/16*sixteenths + b.excess.Load() }

func (b *Budget) over(sixteenths int64) bool { return b.used.Load() > b.mark(sixteenths) }

func (b *Budget) charge(bytes int) {
	if b != nil && b.used.Add(int64(bytes)) > b.alarm.Load() {
		b.keeper.wake()
	}
}

func (b *Budget) refund(bytes int) {
	if b != nil {
		b.used.Add(-int64(bytes))
	}
}

func (b *Budget) retain(ev *Event) {
	if b == nil {
		ev.Keep()
	} else if atomic.AddInt32(&ev.refs, 1)&queued == 1 {
		b.charge(ev.memory())
	}
}

// release drops a queue's reference to an event. The event is not recycled, as a sender may still be reading it.
func (b *Budget) release(ev *Event) {
	ev.Keep()
	if b != nil && ev.unref(1) == 0 {
		b.refund(ev.memory())
	}
}

// recycle releases all events of d for reuse; their sender must be finished with them. It does nothing while there are
// large backlogs, whose events would bloat the pool.
func (b *Budget) recycle(d *deque) {
	if b == nil || b.over(poolMark) {
		return
	}
	freed := 0
	for d.n > 0 {
		ev := d.popFront().ev
		if size := ev.memory(); ev.unref(1) == 0 {
			freed += size
		}
	}
	b.refund(freed)
}

// admit charges for an event that was offered to q. Each queue has a small allowance beyond the limit, so that topics
// without a backlog are not paced.
func (b *Budget) admit(ev *Event, q *Queue) {
	b.retain(ev)
	if b != nil && b.over(fullMark) && int64(q.tail.memory())*b.count.Load() > b.config.Memory/16 {
		atomic.OrInt32(&ev.flags, congested)
	}
}

// Pace applies backpressure. Call it without locks after offering an event to its queues. If the event added to a
// backlog while memory was full, Pace flushes burst, which may be nil, and waits until memory has been freed. A
// publisher that is faster than the disk thus slows to the disk's speed and loses nothing.
func (b *Budget) Pace(ev *Event, burst *Burst) {
	if !ev.has(congested) {
		return
	}
	if burst != nil {
		burst.Flush()
	}
	for b.over(fullMark) && b.keeper.await() {
	}
}

// Enforce is Pace for a publisher that must not wait: it drops events instead.
func (b *Budget) Enforce(ev *Event) {
	if ev.has(congested) && b.over(hardMark) {
		b.shed(fullMark, errSpoolSlow)
	}
}

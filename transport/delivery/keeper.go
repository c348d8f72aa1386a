package delivery

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"time"

	"floe/transport/delivery/internal/spool"
)

// Reasons why events could not be moved to the spool.
var (
	errSpoolOff  = errors.New("queue memory is full and the spool is off")
	errSpoolFull = errors.New("queue memory and the spool are full")
	errSpoolSlow = errors.New("queue memory is full and RMR messages arrive faster than the spool is written")
	errDiskLow   = errors.New("the spool takes more than half of the free disk space")
	errDiskFull  = errors.New("queue memory and the disk are full")
	errNoFit     = errors.New("queue memory is full and the events do not fit in the spool")
)

const (
	// recheck is how often free disk space is measured while the spool is not empty, and how soon a failed disk
	// operation is retried.
	recheck = time.Second
	// A receiver whose oldest event has waited longer than lagging counts as falling behind.
	lagging = 2 * time.Second
)

// keep is one step of the keeper, the worker that spools or drops events to stay within the budget.
func (b *Budget) keep() time.Duration {
	b.writing.Lock()
	defer b.writing.Unlock()
	b.alarm.Store(math.MaxInt64)
	if b.excess.Load() > 0 {
		b.survey()
	}
	b.draining = b.over(highMark) || b.draining && b.over(lowMark)
	allowed, err := b.measure()
	if err == nil && b.spool.Used() > allowed && b.spooling.Load() > 0 {
		b.dropLargest(onDisk, errDiskLow, func() bool { return b.spool.Used() <= allowed })
		return 0
	}
	if !b.draining {
		return b.sleep(highMark)
	}
	if err == nil {
		err = b.spillLargest()
	}
	switch {
	case err == nil:
	case !b.over(fullMark):
		return b.sleep(fullMark)
	case errors.Is(err, errSpoolFull):
		b.evict()
	default:
		b.shed(dropMark, err)
	}
	return 0
}

// sleep arranges for the keeper to wake when memory use exceeds mark. It returns the delay until its next periodic
// step.
func (b *Budget) sleep(mark int64) time.Duration {
	b.alarm.Store(b.mark(mark))
	switch {
	case b.over(mark):
		return 0
	case b.spool.Used() > 0 || b.excess.Load() > 0 || b.draining && b.config.SpoolBytes > 0:
		return recheck
	}
	return noWork
}

// measure checks the free disk space, and returns the spool size that it allows. The caller holds b.writing.
func (b *Budget) measure() (allowed int64, err error) {
	if b.config.SpoolBytes == 0 && b.spool.Used() == 0 {
		return 0, errSpoolOff
	}
	var space spool.Space
	if err := b.writes.do(func() (err error) { space, err = b.spool.Space(); return err }, nil); err != nil {
		b.health.failed(err)
		return 0, err
	}
	b.space = space
	b.capacity.Store(min(space.Allowed, b.config.SpoolBytes))
	return space.Allowed, nil
}

// deleteNext is one step of the deleter. It has a lane of its own, so that slow deletions delay no write.
func (b *Budget) deleteNext() time.Duration {
	var found bool
	switch err := b.deletes.do(func() (err error) { found, err = b.spool.DeleteOne(); return err }, nil); {
	case err != nil && !b.deletes.isAborted():
		b.health.failed(err)
		return recheck
	case err != nil || !found:
		return noWork
	}
	return 0
}

// load is a snapshot of one queue's size.
type load struct {
	queue                   *Queue
	movable, spooled, total int
	behind                  bool
}

func inMemory(l load) int { return l.movable }
func onDisk(l load) int   { return l.spooled }
func overall(l load) int  { return l.total }

// survey returns the queues that have events to spool or to drop. It also frees what was read ahead for stalled senders.
//
// In-flight events can be neither spooled nor dropped. If they take more than three quarters of the budget, the
// watermarks rise by the excess. Otherwise stalled connections could leave no memory for receivers that keep up.
func (b *Budget) survey() []load {
	var loads []load
	fixed, now := b.used.Load(), b.Now()
	held := int64(0)
	for _, q := range b.all() {
		q.owner.Lock.Lock()
		if time.Duration(now-q.spooled.readAt) > lagging {
			q.discardCache()
		}
		l := load{queue: q, movable: q.movable(), spooled: q.spooled.bytes, total: q.Bytes()}
		at, _ := q.Oldest()
		q.owner.Lock.Unlock()
		if l.movable > 0 || l.spooled > 0 {
			l.behind = l.spooled > 0 || time.Duration(now-at) > lagging
			loads = append(loads, l)
			held += int64(l.movable)
		}
	}
	fixed = min(fixed, b.used.Load()) - held - held/4 // the allocator rounds sizes up
	b.excess.Store(max(0, fixed-b.config.Memory/4*3))
	return loads
}

// movable returns the memory of the events that the budget may spool or drop. A queue's only event is exempt, because
// an idle sender is about to take it.
func (q *Queue) movable() int {
	if q.counts.Queued <= 1 {
		return 0
	}
	return q.tail.memory()
}

// largest returns the loads whose size is at least the given fraction of the largest one, largest first.
func largest(loads []load, size func(load) int, share float64) []load {
	biggest := 1
	for _, l := range loads {
		biggest = max(biggest, size(l))
	}
	loads = slices.DeleteFunc(loads, func(l load) bool { return float64(size(l)) < share*float64(biggest) })
	slices.SortFunc(loads, func(a, b load) int {
		return cmp.Or(cmp.Compare(size(b), size(a)), cmp.Compare(a.queue.order, b.queue.order))
	})
	return loads
}

// spillLargest moves one batch of each of the largest backlogs to the spool. It skips receivers that keep up, as
// long as those that fall behind hold enough memory.
func (b *Budget) spillLargest() error {
	loads := b.survey()
	behind := 0
	for _, l := range loads {
		if l.behind {
			behind += l.movable
		}
	}
	if int64(behind) > b.config.Memory/16 {
		loads = slices.DeleteFunc(loads, func(l load) bool { return !l.behind })
	} else if !b.over(highMark) {
		b.draining = false
		return nil
	}
	loads = largest(loads, inMemory, 0.5)
	slices.SortFunc(loads, func(a, b load) int { return byGroup(a.queue, b.queue) })
	for _, l := range loads {
		if err := b.spill(l.queue); err != nil || !b.over(lowMark) {
			return err
		}
		b.keeper.report()
	}
	return nil
}

package delivery

import (
	"errors"
	"slices"
	"time"

	"floe/transport/delivery/internal/spool"
)

// The syncer is the worker that keeps backlogs through a crash. It moves events that have waited for half of
// BudgetConfig.Sync to the spool, which leaves the other half for the disk, and then replaces the manifest.

// watchBacklogs makes the syncer run when an event that is offered now could be due. It is cheap to call per event.
func (b *Budget) watchBacklogs() {
	if b.watching.Load() || b.watching.Swap(true) {
		return
	}
	time.AfterFunc(b.config.Sync/2, func() {
		b.watching.Store(false)
		b.syncer.wake()
	})
}

// manifestChanged makes the syncer write the manifest at its next step.
func (b *Budget) manifestChanged() {
	if b.config.Sync > 0 {
		b.outdated.Store(true)
		b.watchBacklogs()
	}
}

// syncStep is one step of the syncer.
func (b *Budget) syncStep() time.Duration {
	next := b.spillOverdue(b.receiverQueues())
	b.committing.Lock()
	defer b.committing.Unlock()
	outdated := b.outdated.Swap(false) // before the plan, so that a later change causes another commit
	plan := b.planCommit(b.receiverQueues())
	if outdated || plan.changed {
		if err := b.commit(plan); err != nil {
			b.outdated.Store(true)
			next = earliest(next, recheck)
		}
	}
	if plan.reserving {
		next = earliest(next, rateWindow/2)
	}
	return next
}

func (b *Budget) receiverQueues() []*Queue {
	return slices.DeleteFunc(b.all(), func(q *Queue) bool { return q.receiver == nil })
}

// untilOverdue returns how long the oldest event of d may stay in memory. It returns noWork if d is empty, and 0 if
// the event is overdue.
func (q *Queue) untilOverdue(d *deque, now int64) time.Duration {
	if d.n == 0 {
		return noWork
	}
	return max(0, q.budget.config.Sync/2+q.receiver.flushDelay-time.Duration(now-d.front().at))
}

// drainsSoon reports whether the receiver is taking events fast enough to get its whole backlog, which is in memory,
// within a second. A crash may lose that much, so the backlog need not be spooled.
func (q *Queue) drainsSoon(now int64) bool {
	delivered, _ := q.spooled.cursor.recent(now, &q.counts)
	waiting := int64(q.Waiting())
	return waiting > 0 && q.spooled.events == 0 && waiting <= delivered*int64(time.Second/rateWindow)
}

// overdue describes what one queue has to move to the spool.
type overdue struct {
	queue *Queue
	head  bool
	until int // the tail is done when its popped count reaches this
}

// findOverdue returns the queues that have overdue events, and the time until the next one does.
func (b *Budget) findOverdue(queues []*Queue) (found []overdue, next time.Duration) {
	now, next := b.Now(), noWork
	for _, q := range queues {
		q.owner.Lock.Lock()
		if q.drainsSoon(now) {
			next = earliest(next, rateWindow/2)
			q.owner.Lock.Unlock()
			continue
		}
		limited := q.limits.Events > 0 || q.limits.Bytes > 0
		if limited && q.untilOverdue(&q.tail, now) == 0 {
			q.putBack(q.setAside(nil)) // moves the events that are exempt from the limits to the head, where they stay
		}
		head, tail := q.untilOverdue(&q.head, now), q.untilOverdue(&q.tail, now)
		if limited && q.head.n <= q.window {
			head = noWork
		}
		if head == 0 || tail == 0 {
			found = append(found, overdue{q, head == 0, q.tail.popped + q.tail.n})
		} else {
			next = earliest(next, earliest(head, tail))
		}
		q.owner.Lock.Unlock()
	}
	slices.SortFunc(found, func(a, b overdue) int { return byGroup(a.queue, b.queue) })
	if next != noWork {
		next = max(next, b.config.Sync/8) // let several queues share a commit
	}
	return found, next
}

// spillOverdue moves the backlogs that have overdue events to the spool. They take turns, and a round that takes long
// is cut short so that its result gets committed. It returns the delay until it has work again.
func (b *Budget) spillOverdue(queues []*Queue) time.Duration {
	due, next := b.findOverdue(queues)
	if len(due) > 0 {
		next = earliest(next, b.config.Sync/2) // check again, as spillHead gives up if the head changes
		defer b.keeper.wake()                  // it watches the free disk space while the spool is in use
	}
	var failed error
	for began := time.Now(); len(due) > 0; {
		b.writing.Lock()
		_, err := b.measure()
		b.writing.Unlock()
		due = slices.DeleteFunc(due, func(o overdue) (done bool) {
			cause := err
			if cause == nil && !b.syncer.isStopped() {
				done, cause = b.spillTurn(o)
			}
			if cause != nil {
				failed = cause
			}
			return done || cause != nil || b.syncer.isStopped()
		})
		if len(due) > 0 && time.Since(began) > b.config.Sync/4 {
			return 0
		}
	}
	if failed != nil {
		b.health.unsynced(failed)
		return earliest(next, recheck)
	}
	return next
}

// spillTurn makes one write for an overdue queue, and reports whether that was the last.
func (b *Budget) spillTurn(o overdue) (done bool, err error) {
	b.writing.Lock()
	defer b.writing.Unlock()
	q := o.queue
	if o.head {
		err = b.spillHead(q)
	}
	if err == nil {
		err = b.spill(q)
	}
	q.owner.Lock.Lock()
	defer q.owner.Lock.Unlock()
	return q.tail.popped >= o.until, err
}

// commitPlan is the content of the next manifest, and the reservations that it grants.
type commitPlan struct {
	backlogs  []plannedBacklog
	changed   bool // a reservation differs from that in the last manifest
	reserving bool // a reservation is in force, and has to be checked again
}

type plannedBacklog struct {
	queue     *Queue
	ranges    []spool.Range
	limit     int64
	requested bool
}

func (b *Budget) planCommit(queues []*Queue) (plan commitPlan) {
	now := b.Now()
	for _, q := range queues {
		q.owner.Lock.Lock()
		if s := &q.spooled; s.events > 0 || s.cursor.requested {
			before := s.cursor.limit
			limit := s.cursor.nextLimit(now, &q.counts)
			plan.backlogs = append(plan.backlogs, plannedBacklog{q, s.rangesFrom(limit), limit, s.cursor.requested})
			plan.changed = plan.changed || limit != before || s.cursor.requested
			plan.reserving = plan.reserving || limit > s.cursor.front
		}
		q.owner.Lock.Unlock()
	}
	return plan
}

// commit makes the plan durable, and then grants its reservations. The caller holds b.committing.
func (b *Budget) commit(plan commitPlan) error {
	m := spool.Manifest{Backlogs: b.unresumed()}
	for _, p := range plan.backlogs {
		if len(p.ranges) > 0 {
			m.Backlogs = append(m.Backlogs, spool.Backlog{Owner: p.queue.receiver.crashOwner(), Ranges: p.ranges})
		}
	}
	var unsynced error
	err := b.syncs.do(func() error {
		unsynced = b.spool.SyncSegments()
		return b.spool.Save(m)
	}, nil)
	requested := slices.DeleteFunc(plan.backlogs, func(p plannedBacklog) bool { return !p.requested })
	if err == nil {
		b.grant(requested)
		err = unsynced
	} else if len(requested) > 0 && !errors.Is(err, errHung) {
		b.grantWithoutManifest(requested)
	}
	if err != nil {
		b.health.failed(err)
	}
	return err
}

func (b *Budget) grant(requested []plannedBacklog) {
	b.stuckSince = time.Time{}
	for _, p := range requested {
		q := p.queue
		q.owner.Lock.Lock()
		q.spooled.cursor.limit, q.spooled.cursor.requested = p.limit, false
		q.owner.Lock.Unlock()
		q.owner.Changed()
	}
}

// maxStuck is how long senders wait for a manifest that can be neither replaced nor deleted.
const maxStuck = 10 * time.Second

// grantWithoutManifest serves waiting senders when the manifest cannot be written. It deletes the manifest, after which
// nothing can be sent twice. If that keeps failing too, it drops their spooled events, so that newer ones get through.
func (b *Budget) grantWithoutManifest(requested []plannedBacklog) {
	err := b.deleteManifest()
	switch {
	case err == nil:
		b.grant(requested)
	case b.stuckSince.IsZero():
		b.stuckSince = time.Now()
	case time.Since(b.stuckSince) >= maxStuck:
		for _, p := range requested {
			b.applyDrop(p.queue, err, func(q *Queue) {
				q.spooled.cursor.requested = false
				q.dropAllSpooled(QueueFull)
			})
		}
	}
}

func (b *Budget) deleteManifest() error {
	return b.syncs.do(func() error { return b.spool.Save(spool.Manifest{}) }, nil)
}

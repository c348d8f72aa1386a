package delivery

// shed drops the oldest in-memory events of the queues that use the most memory, until usage falls to mark. It keeps
// their spooled events, since dropping those would free no memory.
func (b *Budget) shed(mark int64, cause error) {
	b.dropFrom(inMemory, cause, (*Queue).dropMovable, func() bool { return !b.over(mark) })
}

// evict drops the oldest events of the largest backlogs until a large segment's worth of the spool, or enough
// memory, has been freed. Smaller steps would survey all queues too often.
func (b *Budget) evict() {
	disk, memory := b.spool.Used()-b.segmentSize()/2, b.used.Load()-b.config.Memory/16
	b.dropLargest(overall, errSpoolFull, func() bool { return b.spool.Used() < disk || b.used.Load() < memory })
}

func (b *Budget) dropLargest(size func(load) int, cause error, enough func() bool) {
	b.dropFrom(size, cause, (*Queue).dropOldest, enough)
}

// dropFrom calls drop on the largest queues until enough returns true. Queues of nearly equal size take turns, since a
// shared event is freed only when the last queue drops it.
func (b *Budget) dropFrom(size func(load) int, cause error, drop func(*Queue), enough func() bool) {
	b.dropping.Lock()
	defer b.dropping.Unlock()
	for {
		loads := largest(b.survey(), size, 15.0/16)
		if len(loads) == 0 {
			return
		}
		for _, l := range loads {
			if enough() {
				return
			}
			b.applyDrop(l.queue, cause, drop)
		}
	}
}

// applyDrop calls drop under the queue's lock, applies the queue's policy, and reports the loss.
func (b *Budget) applyDrop(q *Queue, cause error, drop func(*Queue)) {
	q.owner.Lock.Lock()
	before := q.Waiting()
	drop(q)
	if q.Waiting() < before && q.limits.Policy == RemoveSubscriber {
		q.overrun = true
		q.Clear(QueueFull)
	}
	dropped := before - q.Waiting()
	q.owner.Lock.Unlock()
	if dropped > 0 {
		b.health.dropped(&q.owner, dropped, cause)
	}
	q.owner.Changed()
}

// dropMovable drops the oldest sixteenth of the tail.
func (q *Queue) dropMovable() {
	for keep := q.tail.bytes / 16 * 15; q.movable() > 0 && q.tail.bytes > keep; {
		q.dropFront(&q.tail, QueueFull)
	}
}

// dropOldest drops the queue's part of its oldest segment, or some of the tail if nothing is spooled.
func (q *Queue) dropOldest() {
	if q.spooled.events == 0 {
		q.dropMovable()
		return
	}
	for q.head.n > 0 {
		q.dropFront(&q.head, QueueFull)
	}
	q.dropSegment(QueueFull)
	q.budget.manifestChanged()
}

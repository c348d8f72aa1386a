package native

import (
	"cmp"
	"math"
)

// target is where a sender's next event goes.
type target struct {
	workerNode
	worker   *subscription // at this node, the route to the member; nil if there is none any more
	chosenAt int64         // see Budget.Now
	room     int           // how many events it may get now
}

// queue returns the queue that gets the event, or nil if there is no member.
func (t target) queue() *queue {
	switch {
	case t.via != nil:
		return t.via.queue
	case t.worker != nil:
		return t.worker.client.queue
	}
	return nil
}

// endStep follows the use of a result of findTarget.
func (t target) endStep() {
	if q := t.queue(); q != nil {
		q.endStep()
	}
}

// choice holds what the target of one event depends on.
type choice struct {
	isRepeat bool
	share    int // a stand-in must have fewer events than this for each member
	now      int64
}

// mayStandIn reports whether a node or a worker may get an event for which the best one, of the given class, has no room.
// A broken one would spoil it, and a busy one would take the places of the others.
func (c choice) mayStandIn(load *workload, own rank, class int64) bool {
	return own.class == class && load.failures.Load() < brokenAfter && own.load < float64(c.share)
}

// obstacles collects why a sender has found no target, so that it can be woken when that changes.
type obstacles struct {
	queues []*queue // without room
	until  int64    // the earliest time that a throttle has named, or 0
}

// hasRoom reports whether a queue has room, and otherwise records it.
func (o *obstacles) hasRoom(q *queue) bool {
	if q.hasRoomForCopies() {
		return true
	}
	o.queues = append(o.queues, q)
	return false
}

func (o *obstacles) reset() {
	clear(o.queues)
	o.queues = o.queues[:0]
	o.until = 0
}

// findTarget returns the target of the next event, and begins a step there. If none has room, it arranges for the sender to be woken.
func (s *groupSender) findTarget(isRepeat bool) (to target, found bool) {
	now := s.native.budget.Now()
	to = s.chooseTarget(choice{isRepeat: isRepeat, share: cmp.Or(s.prefetch, groupWindow/2), now: now})
	if to.room > 0 {
		q := to.queue()
		if q == nil || q.beginStep() {
			return to, true
		}
		s.obstacles.queues = append(s.obstacles.queues, q)
	}

	for _, q := range s.obstacles.queues {
		q.awaitRoom(s)
	}
	if s.obstacles.until > 0 {
		s.flight.wakeSenderBy(s.obstacles.until, now)
	}
	s.obstacles.reset()
	return to, false
}

// targetOfTaken returns the target of a further event of a step, which has left the backlog and so must go even without room.
// Only a prefetch keeps it from a stand-in.
func (s *groupSender) targetOfTaken() target {
	return s.chooseTarget(choice{share: cmp.Or(s.prefetch, math.MaxInt), now: s.native.budget.Now()})
}

// chooseTarget returns the best node, unless that has no room and another may stand in for it. It sets s.obstacles.
func (s *groupSender) chooseTarget(c choice) target {
	s.obstacles.reset()
	best := s.targetAt(s.nodes.best(c.isRepeat, c.now), c)
	if best.room > 0 {
		return best
	}

	chosen, class := best, best.rank(c.isRepeat, c.now).class
	for _, at := range s.nodes.list {
		own := at.rank(c.isRepeat, c.now)
		if at.via == best.via || chosen.room > 0 && own.compare(chosen.rank(c.isRepeat, c.now)) >= 0 {
			continue
		}
		if other := s.targetAt(at, c); other.room > 0 && c.mayStandIn(at.load, own, class) {
			chosen = other
		}
	}
	return chosen
}

// targetAt returns the target at a node, and adds to s.obstacles.
func (s *groupSender) targetAt(at workerNode, c choice) target {
	to := target{workerNode: at, chosenAt: c.now}
	var hasRoom bool
	if at.via == nil {
		to.worker, hasRoom = s.chooseWorker(c)
	} else {
		hasRoom = s.obstacles.hasRoom(at.via.queue)
	}
	if !hasRoom {
		return to
	}

	var until int64
	to.room, until = at.load.throttle.room(at.load.busy.Load(), c.now, s.native.config.AckTimeout/2)
	if to.room == 0 {
		s.obstacles.until = min(until, cmp.Or(s.obstacles.until, until))
	}
	return to
}

// chooseWorker is like chooseTarget for the members at this node.
func (s *groupSender) chooseWorker(c choice) (worker *subscription, hasRoom bool) {
	r := &s.router
	best := leastBusy(r.matches, r.group, nil, c.isRepeat, c.now)
	if best == nil || s.obstacles.hasRoom(best.client.queue) {
		return best, true // without a member, the event is returned as unsent
	}

	class := best.worker().work.rank(c.isRepeat, 1, c.now).class
	other := leastBusy(r.matches, r.group, func(member *subscription) bool {
		work := &member.worker().work
		return !s.obstacles.hasRoom(member.client.queue) || !c.mayStandIn(work, work.rank(c.isRepeat, 1, c.now), class)
	}, c.isRepeat, c.now)
	return cmp.Or(other, best), other != nil
}

package delivery

// followed tracks one traced event in one queue, until it leaves the queue or no trace needs it. Senders report only
// how many events were delivered or lost, not which. The outcome is therefore known only once nothing is in flight.
type followed struct {
	ev        *Event
	traces    int // number of traces that follow the event
	fate      Fate
	delivered uint64
	dropped   [reasons]uint64
	expired   bool
}

// follow starts to track an event that is about to be offered. The event must not be followed already.
func (q *Queue) follow(ev *Event, traces int) *followed {
	if q.followed == nil {
		q.followed = make(map[*Event]*followed)
		q.itemize()
	}
	f := &followed{ev: ev, traces: traces}
	q.followed[ev] = f
	return f
}

// forget releases one trace's interest in f.
func (q *Queue) forget(f *followed) {
	f.traces--
	if f.traces == 0 && q.followed[f.ev] == f {
		q.unfollow(f)
	}
}

func (q *Queue) unfollow(f *followed) {
	delete(q.followed, f.ev)
	if len(q.followed) == 0 {
		q.followed = nil
		q.itemize()
	}
}

// markMoved records that events were taken or returned.
func (q *Queue) markMoved(events []*Event, to Fate) {
	for _, ev := range events {
		if f := q.followed[ev]; f != nil {
			f.fate, f.delivered, f.dropped = to, 0, [reasons]uint64{}
		}
	}
	q.resolveSent()
}

// markDropped records that an event was dropped before it was taken.
func (q *Queue) markDropped(ev *Event, reason Reason) {
	if f := q.followed[ev]; f != nil {
		f.fate = Dropped
		f.dropped[reason]++
		q.unfollow(f)
	}
}

// markExpired records that an event was dropped for its age.
func (q *Queue) markExpired(ev *Event) {
	if f := q.followed[ev]; f != nil {
		f.fate, f.expired = Dropped, true
		q.unfollow(f)
	}
}

// markOldest records the outcome of the n oldest events of a link or a queue group. Those may always have others in flight.
func (q *Queue) markOldest(n int, delivered bool, reason Reason) {
	if q.followed == nil || q.sent == nil || !q.inOrder && !q.servesGroup() {
		return
	}
	for _, e := range q.sent.entries()[:min(n, len(q.sent.entries()))] {
		f := q.followed[(*Event)(e.Event)]
		if f == nil {
			continue
		}
		f.dropped = [reasons]uint64{}
		if delivered {
			f.fate = Delivered
			q.unfollow(f)
		} else {
			q.markDropped(f.ev, reason)
		}
	}
}

// markReported records the outcome of n in-flight events.
func (q *Queue) markReported(n int, delivered bool, reason Reason) {
	for _, f := range q.followed {
		switch {
		case f.fate != Sent:
		case delivered:
			f.delivered += uint64(n)
		default:
			f.dropped[reason] += uint64(n)
		}
	}
	q.resolveSent()
}

// resolveSent decides the outcome of the sent events, if nothing is in flight any more.
func (q *Queue) resolveSent() {
	if q.inFlight > 0 {
		return
	}
	for _, f := range q.followed {
		if f.fate == Sent {
			f.resolve()
			q.unfollow(f)
		}
	}
}

// resolve derives the event's outcome from the reports made while it was in flight.
func (f *followed) resolve() {
	lost := Counts{Dropped: f.dropped}.Lost()
	switch {
	case lost == 0:
		f.fate = Delivered
	case f.delivered == 0:
		f.fate = Dropped
	default:
		f.fate = Unsure
	}
}

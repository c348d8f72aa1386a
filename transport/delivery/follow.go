package delivery

// followed is an event of a queue that traces follow, until it left or they
// forget it. What a sender reports of events under way it reports by number:
// which of them those are is known once none is left.
type followed struct {
	ev        *Event
	traces    int // that follow it
	fate      Fate
	delivered uint64
	dropped   [reasons]uint64
}

// follow begins to follow an event that is about to be offered, and that is not
// followed yet, for so many traces.
func (q *Queue) follow(ev *Event, traces int) *followed {
	if q.followed == nil {
		q.followed = make(map[*Event]*followed)
	}
	f := &followed{ev: ev, traces: traces}
	q.followed[ev] = f
	return f
}

// forget ends it for one of the traces.
func (q *Queue) forget(f *followed) {
	if f.traces--; f.traces == 0 && q.followed[f.ev] == f {
		q.unfollow(f)
	}
}

func (q *Queue) unfollow(f *followed) {
	delete(q.followed, f.ev)
	if len(q.followed) == 0 {
		q.followed = nil
	}
}

// moved notes that events were taken, or returned.
func (q *Queue) moved(events []*Event, to Fate) {
	for _, ev := range events {
		if f := q.followed[ev]; f != nil {
			f.fate, f.delivered, f.dropped = to, 0, [reasons]uint64{}
		}
	}
	q.sort()
}

// left notes that an event was dropped that waited, or was to.
func (q *Queue) left(ev *Event, reason Reason) {
	if f := q.followed[ev]; f != nil {
		f.fate = Dropped
		f.dropped[reason]++
		q.unfollow(f)
	}
}

// reported notes what became of n events under way.
func (q *Queue) reported(n int, delivered bool, reason Reason) {
	for _, f := range q.followed {
		switch {
		case f.fate != Sent:
		case delivered:
			f.delivered += uint64(n)
		default:
			f.dropped[reason] += uint64(n)
		}
	}
	q.sort()
}

// sort says what became of those that were under way, where none is any more.
func (q *Queue) sort() {
	if q.counts.Queued > uint64(q.Waiting()) {
		return
	}
	for _, f := range q.followed {
		if f.fate == Sent {
			f.end()
			q.unfollow(f)
		}
	}
}

// end says what became of an event that is under way no more.
func (f *followed) end() {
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

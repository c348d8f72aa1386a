package delivery

import (
	"errors"
	"slices"

	"floe/transport/delivery/internal/backlog"
	"floe/transport/delivery/internal/spool"
)

// A durable topic gives a refused event to no receiver, because its publisher repeats it. The publisher of a oneway event
// does not learn of a refusal, so each receiver that has room gets that event, and only the others miss it.

// MarkOneway records that the publisher cannot be told of a refusal. Call it before the event is published. It returns e.
func (e *Event) MarkOneway() *Event {
	e.core().MarkOneway()
	return e
}

// whereRoom offers a oneway event to the receivers that have room for it.
type whereRoom struct {
	budget  *Budget
	mayWait bool // for the spool
}

// offerToAll appends the event to the log that the receivers share if that has room. Otherwise each gets a copy.
func (w whereRoom) offerToAll(receivers []*Receiver, ev *Event, now int64, b *Burst, t *Traced) {
	if !slices.ContainsFunc(receivers, (*Receiver).Durable) {
		offerToAll(receivers, ev, now, b, t)
		return
	}

	err := w.admitShared(receivers, ev)
	switch {
	case err == nil:
		offerToAll(receivers, ev, now, b, t)
		b.note(admission{ticket: w.budget.store.Ticket()})
	case len(receivers) > 1: // never a link, which has a log of its own
		for _, r := range receivers {
			w.offer(r, ev, now, b, t)
		}
	case errors.Is(err, backlog.ErrOverShare):
		receivers[0].miss(backlog.ErrHoldsShare, t)
	default:
		receivers[0].miss(err, t)
	}
}

func (w whereRoom) admitShared(receivers []*Receiver, ev *Event) error {
	if err := checkSize(ev, maxTailOf(receivers)); err != nil {
		return err
	}

	bytes := spool.Size(len(ev.Tail))
	if err := receivers[0].events.CheckShare(bytes); err != nil {
		return err
	}
	return w.budget.store.Admit(bytes, w.mayWait)
}

// offer gives one subscriber or queue group a copy of the event, if it has room.
func (w whereRoom) offer(r *Receiver, ev *Event, now int64, b *Burst, t *Traced) {
	if !r.Durable() {
		r.offer(ev, now, b, t)
		return
	}
	if err := w.admitCopy(r, ev); err != nil {
		r.miss(err, t)
		return
	}

	r.offer(ev, now, b, t)
	b.note(admission{ticket: w.budget.store.Ticket()})
}

func (w whereRoom) admitCopy(r *Receiver, ev *Event) error {
	if err := checkSize(ev, maxTailOf([]*Receiver{r})); err != nil {
		return err
	}

	bytes := spool.Size(len(ev.Tail))
	if err := r.cursor.CheckCopy(bytes); err != nil {
		return err
	}
	return w.budget.store.Admit(bytes, w.mayWait)
}

// miss counts and reports a oneway event that the receiver does not get.
func (r *Receiver) miss(cause error, t *Traced) {
	reason := QueueFull
	if errors.Is(cause, ErrTooLarge) {
		reason = TooLarge
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	t.addMiss(r, reason)
	if r.failures.state != closed {
		r.queue.outcomes.Dropped[reason]++
		r.reportLoss(lostUnstored, 1, cause.Error())
	}
}

package delivery

import (
	"context"

	"floe/topics"
	"floe/transport/delivery/internal/spool"
)

// Recipient names a subscriber of a topic, or one of its links that leave the cluster. Unlike a serial, it stays the same
// when the subscription or link is made again.
type Recipient struct {
	Identity topics.Identity
	Link     bool
}

// Redeliver is like [Topic.PublishAndConfirm] for an event that was set aside. Only the recipient gets it, whatever its
// cost, and it keeps its id. The error wraps [ErrReceiverGone] if the topic has no such recipient.
func (t *Topic) Redeliver(ctx context.Context, to Recipient, ev *Event) error {
	r := t.current().recipient(to)
	if r == nil {
		return ErrReceiverGone
	}
	ev = t.hub.stamp(ev, true)
	outcome := t.admitFor(r, ev)
	if outcome.refusal != nil {
		return outcome.refusal
	}
	return confirmed(ctx, func(b *Burst) {
		now := t.hub.budget.Now()
		r.noteReplay(now)
		if r.link { // its log has no other reader
			offerToAll([]*Receiver{r}, ev, now, b, nil)
		} else {
			r.offer(ev, now, b, nil)
		}
		t.hub.budget.Pace(ev, b)
		b.note(outcome)
	})
}

func (f *fanout) recipient(to Recipient) *Receiver {
	if !to.Link {
		return f.subscriber(to.Identity)
	}
	for _, hop := range f.hops {
		if hop.target == 0 && hop.receivers[0].id == to.Identity {
			return hop.receivers[0]
		}
	}
	return nil
}

// admitFor is like admit for an event that only one receiver gets.
func (t *Topic) admitFor(r *Receiver, ev *Event) admission {
	err := checkSize(ev, maxTailOf([]*Receiver{r}))
	if err != nil {
		return admission{refusal: err}
	}
	if !r.Durable() {
		return admission{}
	}
	store, bytes := t.hub.budget.store, spool.Size(len(ev.Tail))
	err = r.events.CheckShare(bytes)
	if err == nil {
		err = store.Admit(bytes, true)
	}
	if err != nil {
		return t.refuse(t.notStored(err, bytes))
	}
	return admission{ticket: store.Ticket()}
}

package delivery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"

	"floe/fsm"
	"floe/topics"
	"floe/transport/delivery/internal/backlog"
	"floe/transport/delivery/internal/spool"
	"floe/transport/ice/proto"
	"floe/transport/internal/diskfault"
)

// The errors for an event that reaches a durable topic wrap one of these.
var (
	// ErrNotAccepted means that no receiver gets the event, because it cannot be stored.
	ErrNotAccepted = errors.New("a durable topic cannot accept the event")
	// ErrTooLarge means that no receiver gets the event, because it would not fit in a message to one of them.
	ErrTooLarge = errors.New("the event is too large for a receiver of a durable topic")
	// ErrNotSynced means that the event may be delivered or not.
	ErrNotSynced = errors.New("the event of a durable topic could not be synced, and may be lost")
)

var (
	errNoTopic    = errors.New("this node no longer has the topic")
	errNoReceiver = fmt.Errorf("%w: it would reach no durable receiver", ErrNotAccepted)
)

// keyID is the context entry that identifies an event of a durable topic.
const keyID = "floe.id"

// durableLogs describes the logs with durable receivers that an event reaches.
type durableLogs struct {
	count, maxTail int
	// lasting is false if the receivers are durable only until they have delivered the events of a policy that has ended.
	lasting bool
}

// durableLogsOf needs the hub's lock. The receivers share one log.
func durableLogsOf(receivers []*Receiver) durableLogs {
	d := durableLogs{maxTail: math.MaxInt}
	for _, r := range receivers {
		if r.storesNewEvents() {
			d = durableLogs{count: 1, maxTail: min(d.maxTail, r.maxTail), lasting: d.lasting || r.durableUntil == 0}
		}
	}
	return d
}

// noteDurable completes a new fan-out. The hub's lock must be held.
func (t *Topic) noteDurable(f *fanout, v *fsm.View) {
	f.policies, f.ownLogs = policiesOf(v), durableLogsOf(f.own)
	policy := v.PolicyOf(t.name)
	f.stamps, f.receipts = policy.Durable, policy.Receipts || policy.Latest
	f.durable = f.stamps || f.ownLogs.count > 0
	for i := range f.hops {
		f.hops[i].logs = durableLogsOf(f.hops[i].receivers)
		f.durable = f.durable || f.hops[i].logs.count > 0
	}
	if f.gone = f.plan == nil || t.hub.stopped; f.gone {
		f.durable = f.durable || t.wasDurable
	}
	t.wasDurable = f.durable
}

func (f *fanout) logsReached(came Came, cost int32) durableLogs {
	d := f.ownLogs
	for i := range f.hops {
		if hop := &f.hops[i]; came == Published && topics.Passes(hop.cost, cost) {
			d.count += hop.logs.count
			d.maxTail = min(d.maxTail, hop.logs.maxTail)
			d.lasting = d.lasting || hop.logs.lasting
		}
	}
	return d
}

// stillStores reports whether a published event reaches a log that has a durable cursor.
func (f *fanout) stillStores(cost int32) bool {
	stores := func(receivers []*Receiver) bool { return len(receivers) > 0 && receivers[0].events.HasDurable() }
	return stores(f.own) || slices.ContainsFunc(f.hops, func(h hop) bool { return topics.Passes(h.cost, cost) && stores(h.receivers) })
}

// admission is the outcome of publishing one event. The zero value means that it can be acknowledged at once.
type admission struct {
	ticket  backlog.Ticket
	refusal error
}

// admit returns the event to deliver on a durable fan-out. Afterwards the caller passes the admission to Burst.note.
// partly is set for a oneway event that does not fit everywhere, which the caller offers through [whereRoom].
func (t *Topic) admit(f *fanout, ev *Event, came Came) (_ *Event, outcome admission, partly bool) {
	published, logs := ev, f.logsReached(came, ev.Cost)
	if f.stamps || logs.count > 0 {
		ev = t.hub.stamp(ev, came == OverLink)
	}
	switch {
	case came == OverLink && logs.count > 0: // see AdmitBatch
		outcome.ticket = t.hub.budget.store.Ticket()
	case len(ev.Tail) > logs.maxTail:
		outcome.refusal = fmt.Errorf("%w: it has %d bytes with its %s, and the limit is %d", ErrTooLarge, len(ev.Tail), keyID, logs.maxTail)
	default:
		outcome = t.reserve(f, came, ev.Cost, spool.Size(len(ev.Tail)))
	}

	if outcome.refusal != nil && published.core().Oneway() && !f.gone {
		return ev, admission{}, true
	}
	return ev, t.countRefusal(outcome), false
}

// reserve admits that many bytes for each durable log that an event reaches. The caller counts a refusal.
func (t *Topic) reserve(f *fanout, came Came, cost int32, bytes int64) admission {
	if f.gone {
		return admission{refusal: fmt.Errorf("%w: %w", ErrNotAccepted, errNoTopic)}
	}
	total := int64(f.logsReached(came, cost).count) * bytes
	if total == 0 {
		return admission{}
	}
	store := t.hub.budget.store
	err := f.checkShares(came, cost, bytes)
	if err == nil {
		err = store.Admit(total, came != AsMessage)
	}
	if err != nil {
		return admission{refusal: t.notStored(err, total)}
	}
	return admission{ticket: store.Ticket()}
}

// notStored returns the refusal of an event whose bytes the store has not admitted.
func (t *Topic) notStored(cause error, bytes int64) error {
	if t.hub.budget.store.DiskCaused(cause, bytes) {
		cause = diskfault.Mark(cause)
	}
	return fmt.Errorf("%w: %w", ErrNotAccepted, cause)
}

func (f *fanout) checkShares(came Came, cost int32, bytes int64) (err error) {
	if f.ownLogs.count > 0 {
		err = f.own[0].events.CheckShare(bytes)
	}
	for i := 0; i < len(f.hops) && came == Published && err == nil; i++ {
		if hop := &f.hops[i]; hop.logs.count > 0 && topics.Passes(hop.cost, cost) {
			err = hop.receivers[0].events.CheckShare(bytes)
		}
	}
	return err
}

func (t *Topic) refuse(err error) admission { return t.countRefusal(admission{refusal: err}) }

// countRefusal records the outcome for the status if it is a refusal, and returns it.
func (t *Topic) countRefusal(outcome admission) admission {
	if outcome.refusal != nil {
		t.hub.budget.health.refused(t.name, outcome.refusal)
	}
	return outcome
}

// AdmitBatch precedes the calls of [Topic.Deliver] for a link's message of the given size, which is accepted or refused
// as a unit. It counts as a publish for [Burst.Accepted].
func (t *Topic) AdmitBatch(bytes int, b *Burst) {
	if f := t.current(); f.durable {
		b.note(t.countRefusal(t.reserve(f, OverLink, 0, int64(bytes))))
	}
}

// SpoolErrors counts the failures that may have lost events of a durable topic. It is 0 for other topics.
func (t *Topic) SpoolErrors() uint64 {
	if !t.current().durable {
		return 0
	}
	return t.hub.budget.health.errors.Load()
}

// stamp returns a copy of an event with a new id. An id from a publisher is replaced, because a subscriber may pass the
// context of one event on to several new ones.
func (h *Hub) stamp(ev *Event, keepID bool) *Event {
	parts, entries := ev.Parts(), 1
	for key := range parts.Context.All() {
		if string(key) != keyID {
			entries++
		} else if keepID {
			ev.Keep() // like the copy
			return ev
		}
	}
	stamped := proto.AppendSize(make([]byte, 0, 256), entries)
	for key, value := range parts.Context.All() {
		if string(key) != keyID {
			stamped = proto.AppendString(proto.AppendString(stamped, key), value)
		}
	}
	id := strconv.AppendUint(append(make([]byte, 0, 48), h.idPrefix...), h.lastID.Add(1), 10)
	stamped = proto.AppendString(proto.AppendString(stamped, keyID), id)
	tail := make([]byte, 0, len(ev.Tail)-len(parts.Context)+len(stamped))
	out := &Event{Tail: proto.AppendTail(tail, parts.Operation, parts.Mode, stamped, parts.Encaps), Cost: ev.Cost}
	if ev.Foreign() {
		out.MarkForeign()
	}
	return out
}

// note records the outcome of a publish. The sync begins at the end of the burst, so that its events share it.
func (b *Burst) note(r admission) {
	if b == nil {
		r.ticket.Start()
		return
	}
	b.last, b.unstarted = r, cmp.Or(b.unstarted, r.ticket)
}

// Accepted follows each publish with the burst, and returns an error if the event was refused. If the publisher expects
// an acknowledgement and provisional is true, it must not get one before [Burst.Confirm] has succeeded.
func (b *Burst) Accepted(expectsAck bool) (provisional bool, err error) {
	if b == nil || b.last.refusal == nil && b.last.ticket == (backlog.Ticket{}) {
		return false, nil
	}
	last := b.last
	if b.last = (admission{}); expectsAck {
		b.awaited = cmp.Or(b.awaited, last.ticket)
	}
	return expectsAck && last.refusal == nil, last.refusal
}

// Confirm flushes the burst, and waits until the events that were accepted provisionally would survive a crash.
func (b *Burst) Confirm(ctx context.Context) error {
	ticket := b.awaited
	if ticket != (backlog.Ticket{}) {
		b.awaited, b.unstarted = backlog.Ticket{}, backlog.Ticket{}
	}
	b.Flush()
	if err := ticket.Wait(ctx); err != nil {
		return fmt.Errorf("%w: %v", ErrNotSynced, err)
	}
	return nil
}

type burstKey struct{}

// WithBurst makes [Topic.PublishAndConfirm] leave the call of [Burst.Confirm] to the owner of b.
func WithBurst(ctx context.Context, b *Burst) context.Context {
	return context.WithValue(ctx, burstKey{}, b)
}

// PublishAndConfirm is like [Topic.Publish], and returns nil once the event may be acknowledged.
func (t *Topic) PublishAndConfirm(ctx context.Context, ev *Event) error {
	f := t.current()
	if !f.durable && !f.latest {
		t.publish(f, ev, nil, t.hub.sink)
		return nil
	}
	return confirmed(ctx, func(b *Burst) { t.publish(f, ev, b, t.hub.sink) })
}

// confirmed calls publish for one event, and waits for its sync unless ctx is from [WithBurst].
func confirmed(ctx context.Context, publish func(*Burst)) error {
	b, shared := ctx.Value(burstKey{}).(*Burst)
	if !shared {
		b = new(Burst)
	}
	publish(b)
	if _, err := b.Accepted(true); err != nil || shared {
		return err
	}
	return b.Confirm(ctx)
}

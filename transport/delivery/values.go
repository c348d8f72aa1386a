package delivery

import (
	"context"
	"errors"
	"time"

	"floe/cluster/wake"
	"floe/topics"
	"floe/transport/latest"
)

// An event of a topic with the policy --latest enters no backlog. It becomes a value in the store, which reports each change to
// the taps, and from which a receiver takes what it lacks; see value_feed.go. Only queue groups and the ordinary topics behind
// links get every event.

// ErrNotKept is wrapped by the error for an event that has not become its topic's value.
var ErrNotKept = errors.New("the topic keeps its former value")

// refusedValue adds ErrNotKept to a refusal, without changing its text.
type refusedValue struct{ error }

func (e refusedValue) Unwrap() []error { return []error{e.error, ErrNotKept} }

// Values returns the store of the latest values.
func (h *Hub) Values() *latest.Store { return h.config.Values }

// EventOf returns a value as an event, which shares its bytes.
func EventOf(v latest.Value) *Event {
	ev := &Event{Tail: v.Tail, Cost: v.Cost}
	if v.Foreign {
		ev.MarkForeign()
	}
	return ev
}

// HoldsValues reports whether the topic has the policy --latest.
func (t *Topic) HoldsValues() bool { return t.current().latest }

// noteValues completes a new fan-out with the topics that have the policy.
func (f *fanout) noteValues(latestSince func(topic string) uint64) {
	if f.plan == nil {
		return
	}

	f.latest = latestSince(f.plan.Topic.Name) != 0
	f.reachesValues = f.latest
	for i := range f.hops {
		target := f.plan.Hops[i].Target
		f.hops[i].latest = target != nil && latestSince(target.Name) != 0
		f.reachesValues = f.reachesValues || f.hops[i].latest
	}
}

// checkedSize is the length of a tail from which a value must be shown to fit in a message, with its id.
const checkedSize = 512

// keepPublished makes a published event the value of its topic, which has the policy. The error is a refusal for the publisher,
// or latest.ErrNoValue.
func (t *Topic) keepPublished(ev *Event, b *Burst) (latest.Value, error) {
	if len(ev.Tail) > checkedSize {
		if limit := t.MaxTail(ev.Cost); len(ev.Tail) > limit {
			return latest.Value{}, t.hub.Values().RefuseTooLarge(t.name, len(ev.Tail), limit)
		}
	}
	return t.hub.Values().Put(t.id, latest.Value{Tail: ev.Tail, Cost: ev.Cost, Foreign: ev.Foreign()}, b)
}

// keepLinked makes an event from a link or an RMR message the value of a topic that has the policy, and reports whether it is
// a new one. Only the status tells of a refusal, because a link would repeat its whole request, and so hold up other keys.
func (h *Hub) keepLinked(id topics.ID, ev *Event, b *Burst) bool {
	_, err := h.Values().Put(id, latest.Value{Tail: ev.Tail, Cost: ev.Cost, Foreign: ev.Foreign(), Linked: true}, b)
	return err == nil
}

// publishToValues is the rest of publish for a fan-out that reaches a topic with the policy. It returns a refusal, or nil.
func (t *Topic) publishToValues(f *fanout, ev *Event, b *Burst, sink Sink, offer offerFunc) error {
	h := t.hub
	var value latest.Value
	if f.latest {
		var err error
		value, err = t.keepPublished(ev, b)
		if errors.Is(err, latest.ErrNoValue) {
			return nil
		}
		if err != nil {
			return refusedValue{err}
		}
	}

	t.published.add(1, h.period.Load())
	now, record := h.budget.Now(), t.beginRecord(f, ev, Published)
	if f.latest {
		sink.PutForGroups(t.id, t.name, ev, b)
	} else {
		t.offerOwn(f, ev, now, b, sink, offer, record)
	}

	for i := range f.hops {
		hop := &f.hops[i]
		if !topics.Passes(hop.cost, ev.Cost) {
			continue
		}

		record.cross(i)
		hop.passed.add(1, h.period.Load())
		switch {
		case hop.latest && f.latest:
			h.Values().Copy(hop.target, b, value)
			sink.PutForGroups(hop.target, f.plan.Hops[i].Target.Name, ev, b)
		case hop.latest:
			if kept := h.keepLinked(hop.target, ev, b); kept {
				sink.PutForGroups(hop.target, f.plan.Hops[i].Target.Name, ev, b)
			}
		case hop.target != 0 || !f.latest: // otherwise the link has a feed
			t.offerBehind(f, i, ev, now, b, sink, offer, record)
		}
	}
	record.end()
	h.budget.Pace(ev, b)
	return nil
}

// arriveAsValue is arrive for a topic that has the policy.
func (t *Topic) arriveAsValue(f *fanout, ev *Event, b *Burst, came Came) {
	if kept := t.hub.keepLinked(t.id, ev, b); !kept {
		return
	}

	t.arrived.add(1, t.hub.period.Load())
	t.beginRecord(f, ev, came).end()
	t.hub.sink.PutForGroups(t.id, t.name, ev, b)
}

// valuesChanged is the store's [latest.Watcher].
func (h *Hub) valuesChanged(t latest.Topic, values []latest.Value, via any) {
	b, _ := via.(*Burst)
	for _, tap := range h.taps {
		tap.PushValues(t, values, b)
	}
	if h.sendsValues() {
		h.wakeFeedsOf(t, b)
	}
}

func (h *Hub) beginFeeding() {
	h.feeding.Store(true)
	h.feedingBegun.Notify()
}

// sendsValues reports whether receivers may get values from this node now.
func (h *Hub) sendsValues() bool { return h.feeding.Load() && h.Values().Sends() }

// wakeFeedsOf opens the subscribers and external links of a topic, and wakes those that lack a value. It returns the topic's
// fan-out, or nil if the topic has no receiver and no link.
func (h *Hub) wakeFeedsOf(of latest.Topic, b *Burst) *fanout {
	g := h.cluster.View().Graph.ByID(of.ID)
	if g == nil || len(g.Subscriptions) == 0 && len(g.Links) == 0 {
		return nil
	}

	f := h.handle(g).current()
	for _, r := range f.own {
		r.wakeForValues(b)
	}
	for i := range f.hops {
		if f.hops[i].target == 0 {
			f.hops[i].receivers[0].wakeForValues(b)
		}
	}
	return f
}

// localLink is a link between two topics of this cluster that both have the policy, for as long as it stays the same.
type localLink struct {
	serial      uint64
	cost        int32
	targetSince uint64
}

// followValues gives the present values to new receivers and links, and to those that are due for a repeat, until ctx is done.
func (h *Hub) followValues(ctx context.Context) {
	var filled map[localLink]bool
	for ctx.Err() == nil {
		changed, began := h.cluster.Changed(), time.Now()
		if h.sendsValues() {
			filled = h.wakeAllFeeds(filled)
		}

		if len(h.cluster.View().LatestPeriods) == 0 {
			wake.After(ctx, sweepEvery)
		} else {
			wake.After(ctx, time.Millisecond+4*time.Since(began))
		}
		wake.On(ctx, changed, h.Values().FeedsDue(), h.feedingBegun)
	}
}

// wakeAllFeeds also copies the values over the local links that are not in filled. It returns all such links.
func (h *Hub) wakeAllFeeds(filled map[localLink]bool) map[localLink]bool {
	links, v := map[localLink]bool{}, h.cluster.View()
	for _, t := range h.Values().Matching(">") {
		f := h.wakeFeedsOf(t, nil)
		if f == nil || !f.latest {
			continue
		}

		for i := range f.hops {
			if !f.hops[i].latest {
				continue
			}
			hop := &f.plan.Hops[i]
			link := localLink{serial: hop.Link.Serial, cost: hop.Link.Cost, targetSince: v.LatestSince(hop.Target.Name)}
			links[link] = true
			if !filled[link] {
				h.Values().CopyAll(t.ID, hop.Target.ID, link.cost)
			}
		}
	}
	return links
}

// RepeatValues has the leader send all values again to the subscription with that serial, if the topic holds values.
func (t *Topic) RepeatValues(serial uint64) {
	if t.HoldsValues() {
		t.hub.Values().Repeat(t.id, serial)
	}
}

package delivery

import (
	"context"
	"errors"
	"slices"
	"time"

	"floe/cluster/wake"
	"floe/fsm"
	"floe/topics"
	"floe/transport/latest"
)

// An event of a topic with the policy --latest enters no backlog. It becomes a value in the store, from which each subscriber and
// link takes what it lacks; see value_feed.go, value_links.go and [Tap.ValuesChanged]. Only queue groups and the ordinary topics behind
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
func (f *fanout) noteValues(v *fsm.View) {
	if f.plan == nil || len(v.LatestPeriods) == 0 {
		return
	}

	f.values = targetOf(v, f.plan.Topic)
	f.latest = f.values != nil
	f.reachesValues = f.latest
	for i := range f.hops {
		f.hops[i].values = targetOf(v, f.plan.Hops[i].Target)
		f.reachesValues = f.reachesValues || f.hops[i].values != nil
	}
}

// targetOf returns nil unless there is a topic, and it has the policy.
func targetOf(v *fsm.View, t *topics.Topic) *latest.Target {
	if t == nil || v.LatestSince(t.Name) == 0 {
		return nil
	}
	return &latest.Target{ID: t.ID, Name: t.Name, Key: v.PolicyOf(t.Name).Key}
}

// valueOf returns an event as the store takes it. b may be nil.
func valueOf(ev *Event, b *Burst) latest.Value {
	v := latest.Value{Tail: ev.Tail, Cost: ev.Cost, Foreign: ev.Foreign()}
	if b != nil {
		v.Publisher = b.Publisher
	}
	return v
}

// keepLinked makes an event from a link or an RMR message the value of a topic that has the policy, and reports whether it is
// a new one. Only the status tells of a refusal, because a link would repeat its whole request, and so hold up other keys.
func (h *Hub) keepLinked(to *latest.Target, ev *Event, b *Burst) bool {
	v := valueOf(ev, b)
	v.Linked = true
	_, err := h.Values().Put(*to, v, b)
	return err == nil
}

// publishToValues is the rest of publish for a fan-out that reaches a topic with the policy. It returns a refusal, or nil.
func (t *Topic) publishToValues(f *fanout, ev *Event, b *Burst, sink Sink, offer offerFunc) error {
	h := t.hub
	var value latest.Value
	if f.latest {
		to := *f.values
		to.Limit = t
		var err error
		value, err = h.Values().Put(to, valueOf(ev, b), b)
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
		case hop.values != nil && f.latest:
			h.Values().Copy(*hop.values, value, b)
			sink.PutForGroups(hop.target, f.plan.Hops[i].Target.Name, ev, b)
		case hop.values != nil:
			if kept := h.keepLinked(hop.values, ev, b); kept {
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
	if kept := t.hub.keepLinked(f.values, ev, b); !kept {
		return
	}

	t.arrived.add(1, t.hub.period.Load())
	t.beginRecord(f, ev, came).end()
	t.hub.sink.PutForGroups(t.id, t.name, ev, b)
}

// valuesChanged is the store's [latest.Watcher].
func (h *Hub) valuesChanged(t latest.Topic, via any) {
	b, _ := via.(*Burst)
	for _, tap := range h.taps {
		tap.ValuesChanged(t)
	}
	if h.sendsValues() {
		h.wakeFeedsOf(t.ID(), b)
	}
}

func (h *Hub) beginFeeding() {
	h.feeding.Store(true)
	h.feedingBegun.Notify()
}

// sendsValues reports whether receivers may get values from this node now.
func (h *Hub) sendsValues() bool { return h.feeding.Load() && h.Values().Sends() }

// wakeFeedsOf opens the subscribers and links of a topic that holds values, and wakes those that lack one.
func (h *Hub) wakeFeedsOf(id topics.ID, b *Burst) {
	g := h.cluster.View().Graph.ByID(id)
	if g == nil || len(g.Subscriptions) == 0 && len(g.Links) == 0 {
		return
	}

	f, hasLocalLink := h.handle(g).current(), false
	for _, r := range f.own {
		r.wakeForValues(b)
	}
	for i := range f.hops {
		if f.hops[i].target == 0 {
			f.hops[i].receivers[0].wakeForValues(b)
		}
		hasLocalLink = hasLocalLink || f.hops[i].values != nil
	}
	if hasLocalLink {
		h.valueLinks.note(id)
	}
}

// followValues gives the present values to new receivers and links, and to those that are due for a repeat, until ctx is done.
// A change of the graph alone concerns only the topics that it has changed.
func (h *Hub) followValues(ctx context.Context) {
	var followed *topics.Graph // nil if all topics are due
	var periods []fsm.LatestPeriod
	for ctx.Err() == nil {
		changed, began := h.cluster.Changed(), time.Now()
		v := h.cluster.View()
		switch {
		case !h.sendsValues() || len(v.LatestPeriods) == 0:
		case followed == nil || !slices.Equal(periods, v.LatestPeriods):
			for _, t := range h.Values().Matching(">") {
				h.wakeFeedsOf(t.ID(), nil)
			}
		default:
			v.Graph.Compare(followed, func(id topics.ID) {
				if _, hasValues := h.Values().Holding(id); hasValues {
					h.wakeFeedsOf(id, nil)
				}
			})
		}
		followed, periods = v.Graph, v.LatestPeriods

		if len(periods) == 0 {
			wake.After(ctx, sweepEvery)
		} else {
			wake.After(ctx, time.Millisecond+4*time.Since(began))
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-h.Values().FeedsDue():
			followed = nil
		case <-h.feedingBegun:
			followed = nil
		}
	}
}

// RepeatValues has the leader send all values again to the subscription with that serial, if the topic holds values.
func (t *Topic) RepeatValues(serial uint64) {
	if t.HoldsValues() {
		t.hub.Values().Repeat(t.id, serial)
	}
}

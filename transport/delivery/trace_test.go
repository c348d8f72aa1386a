package delivery

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/topics"
)

// nextRecord returns the next record with its current outcome, without waiting for that to settle.
func nextRecord(t *testing.T, trace *Trace) *Traced {
	t.Helper()
	seen, err := trace.Next(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	now, cancel := context.WithCancel(t.Context())
	cancel()
	seen.Settle(now)
	return seen
}

// text formats a record as one line per receiver.
func (t *Traced) text() (lines []string) {
	for _, o := range t.Offers {
		line := fmt.Sprintf("%d %s/%s %s, %d before", o.Hop, o.Topic, o.Identity.Name, o.Fate, o.Before)
		if o.Room > 0 {
			line += fmt.Sprintf(", room %d", o.Room)
		}
		for _, reason := range Reasons() {
			if n := o.Dropped[reason]; n > 0 {
				line += fmt.Sprintf(", %d %s", n, reason)
			}
		}
		if o.LastError != "" {
			line += ", " + o.State + ": " + o.LastError
		}
		lines = append(lines, line)
	}
	return lines
}

func TestTraceListsReceiversOfEachEvent(t *testing.T) {
	g, o := newGroup(), newOpener()
	g.create("a", "b", "c")
	g.link("a", "b", 5)
	g.link("a", "c", 2)
	g.subscribe("a", "s")
	g.subscribe("b", "t")
	g.subscribe("c", "u")
	h := start(t, Config{Group: g, Opener: o})
	a := h.Topic("a")
	trace := a.Trace(4)
	defer trace.End()
	ev := event("tick", map[string]string{"cost": "4"})
	a.Publish(ev, nil)
	a.Deliver(ev, nil)
	if err := h.DeliverMessage("a", ev); err != nil {
		t.Fatal(err)
	}
	a.PublishTo(topics.Identity{Name: "s"}, ev, nil)
	a.Publish(ev, nil) // one more than the trace requested
	own, linked := "-1 a/s delivered, 0 before", "0 b/t delivered, 0 before"
	for _, want := range []struct {
		came Came
		to   []string
	}{{Published, []string{own, linked}}, {OverLink, []string{own}}, {AsMessage, []string{own}}, {ToOne, []string{own}}} {
		seen := nextRecord(t, trace)
		if diff := cmp.Diff(seen.text(), want.to); diff != "" || seen.Came != want.came {
			t.Errorf("%s, want %s (-got +want):\n%s", seen.Came, want.came, diff)
		}
		if seen.Operation != "tick" || seen.Cost != 4 || seen.Size != len(ev.Tail) || seen.Plan.Topic.Name != "a" || seen.More != 0 {
			t.Errorf("%s: %+v", seen.Came, seen)
		}
	}
	now, cancel := context.WithCancel(t.Context())
	cancel()
	if seen, err := trace.Next(now); err == nil {
		t.Errorf("a fifth one of four: %+v", seen)
	}
	if !trace.Alive() {
		t.Error("the topic is gone")
	}
	if g.change(func(old *topics.Graph) *topics.Graph { next, _ := old.Destroy("a"); return next }); trace.Alive() {
		t.Error("a topic that was destroyed is alive")
	}
}

// manualOpener creates senders that do nothing, so that the test can drive the receiver.
type manualOpener struct{ r *Receiver }

func (o *manualOpener) Subscriber(r *Receiver, _ *topics.Topic, _ *topics.Subscription) Sender {
	o.r = r
	return noSender{}
}
func (o *manualOpener) Link(r *Receiver, _ *topics.Topic, _ *topics.Link) Sender {
	o.r = r
	return noSender{}
}

// A link from a topic to itself delivers an event to the same subscriber twice. The trace must list both.
func TestTraceListsBothCopiesOverSelfLink(t *testing.T) {
	g, o := newGroup(), &manualOpener{}
	g.create("a")
	g.link("a", "a", 0)
	g.subscribe("a", "s")
	h := start(t, Config{Group: g, Opener: o})
	trace := h.Topic("a").Trace(1)
	defer trace.End()
	h.Topic("a").Publish(event("x", nil), nil)
	o.r.Done(len(o.r.Take(nil, 1, 1<<20)))
	seen := nextRecord(t, trace)
	if diff := cmp.Diff(seen.text(), []string{"-1 a/s delivered, 0 before", "0 a/s waiting, 1 before"}); diff != "" || seen.More != 0 {
		t.Errorf("%d more (-got +want):\n%s", seen.More, diff)
	}
}

// Each case queues two events, traces the second, and then acts on the receiver before it reads the record.
func TestTraceOutcomeFollowsSenderReports(t *testing.T) {
	take := func(r *Receiver, n int) { r.Take(nil, n, 1<<20) }
	down := Failure{Class: Unreachable, Err: errors.New("connection refused")}
	for _, story := range []struct {
		name  string
		after func(r *Receiver, publish func())
		want  string
	}{
		{"nothing", func(*Receiver, func()) {}, "waiting, 1 before"},
		{"the one before left", func(r *Receiver, _ func()) { take(r, 1); r.Done(1) }, "waiting, 1 before"},
		{"both were taken", func(r *Receiver, _ func()) { take(r, 2) }, "sent, 1 before"},
		{"one of both left", func(r *Receiver, _ func()) { take(r, 2); r.Done(1) }, "sent, 1 before"},
		{"both left", func(r *Receiver, _ func()) { take(r, 2); r.Done(1); r.Done(1) }, "delivered, 1 before"},
		{"both were lost", func(r *Receiver, _ func()) { take(r, 2); r.Lose(2, Doubtful) }, "dropped, 1 before, 2 doubtful"},
		{"one of both was lost", func(r *Receiver, _ func()) { take(r, 2); r.Lose(1, Refused); r.Done(1) }, "delivered_or_dropped, 1 before, 1 refused"},
		{"it was returned", func(r *Receiver, _ func()) { events := r.Take(nil, 2, 1<<20); r.Done(1); r.Return(events[1:]) }, "waiting, 1 before"},
		{"the one before was returned", func(r *Receiver, _ func()) { r.Return(r.Take(nil, 2, 1<<20)[:1]); r.Done(1) }, "delivered, 1 before"},
		{"later ones were answered", func(r *Receiver, publish func()) {
			for range 10 {
				publish()
				r.Take(nil, 3, 1<<20)
			}
			r.Done(11)
		}, "sent, 1 before"},
		{"it can't be reached", func(r *Receiver, _ func()) { r.Fail(down) }, "waiting, 1 before, retrying: connection refused"},
		{"it was removed", func(r *Receiver, _ func()) { r.close(Removed) }, "dropped, 1 before, 1 removed, removed: connection refused"},
	} {
		t.Run(story.name, func(t *testing.T) {
			g, o := newGroup(), &manualOpener{}
			g.create("a")
			g.subscribe("a", "s", topics.Setting{Key: "retryCount", Value: "-1"})
			h := start(t, Config{Group: g, Opener: o})
			publish := func() { h.Topic("a").Publish(event("x", nil), nil) }
			publish()
			if strings.Contains(story.want, "removed") {
				o.r.Fail(down)
			}
			trace := h.Topic("a").Trace(1)
			defer trace.End()
			publish()
			story.after(o.r, publish)
			if diff := cmp.Diff(nextRecord(t, trace).text(), []string{"-1 a/s " + story.want}); diff != "" {
				t.Errorf("(-got +want):\n%s", diff)
			}
		})
	}
}

func TestTraceReportsQueueOverflow(t *testing.T) {
	one := len(event("x", nil).Tail) + eventOverhead
	for _, test := range []struct {
		limits Limits
		want   string
	}{
		{Limits{Events: 2}, "waiting, 2 before, room 1"},
		{Limits{Events: 2, Policy: RemoveSubscriber}, "dropped, 2 before, 1 queue_full, removing: queue limit reached"},
		{Limits{Events: 2, Bytes: one - 1}, "waiting, 1 before, room 1"},
	} {
		g, o := newGroup(), &manualOpener{}
		g.create("a")
		g.subscribe("a", "s")
		h := New(Config{Group: g, Opener: o, Queue: test.limits})
		for range 2 {
			h.Topic("a").Publish(event("x", nil), nil)
		}
		trace := h.Topic("a").Trace(1)
		h.Topic("a").Publish(event("x", nil), nil)
		if diff := cmp.Diff(nextRecord(t, trace).text(), []string{"-1 a/s " + test.want}); diff != "" {
			t.Errorf("%+v (-got +want):\n%s", test.limits, diff)
		}
		trace.End()
	}
}

func TestTraceReportsRMRLinksAndClosedReceivers(t *testing.T) {
	g, o := newGroup(), &manualOpener{}
	g.create("a")
	g.subscribe("a", "s")
	to := topics.Messages{MType: 7, SubID: -1}
	g.change(func(old *topics.Graph) *topics.Graph {
		next, _, err := old.LinkRemote("a", topics.Remote{Messages: &to, Identity: topics.Identity{Category: "rmr", Name: "7"}}, 0, false)
		if err != nil {
			t.Fatal(err)
		}
		return next
	})
	var refuse error
	h := New(Config{Group: g, Opener: o, Messages: func(topics.Messages, *Event) error { return refuse }})
	publish := func() []string {
		trace := h.Topic("a").Trace(1)
		defer trace.End()
		h.Topic("a").Publish(event("x", nil), nil)
		return nextRecord(t, trace).text()
	}
	if diff := cmp.Diff(publish(), []string{"-1 a/s waiting, 0 before", "0 a/7 delivered, 0 before"}); diff != "" {
		t.Errorf("handed over (-got +want):\n%s", diff)
	}
	o.r.close(Removed)
	refuse = &Unsent{Reason: BadMEID, Text: "no MEID"}
	if diff := cmp.Diff(publish(), []string{"-1 a/s gone, 0 before", "0 a/7 dropped, 0 before, 1 bad_meid, idle: no MEID"}); diff != "" {
		t.Errorf("refused (-got +want):\n%s", diff)
	}
}

// Traces start and stop during publishing. Every record must be complete.
func TestTracesDuringPublishing(t *testing.T) {
	g := newGroup()
	g.create("a", "b")
	g.link("a", "b", 0)
	g.subscribe("a", "s")
	g.subscribe("b", "t")
	h := start(t, Config{Group: g, Opener: discard{}})
	ctx, stop := context.WithCancel(t.Context())
	var publishers, lookers sync.WaitGroup
	for range 2 {
		publishers.Go(func() {
			for ctx.Err() == nil {
				h.Topic("a").Publish(event("x", nil), nil)
			}
		})
	}
	for range 3 {
		lookers.Go(func() {
			for range 20 {
				trace := h.Topic("a").Trace(5)
				for range 5 {
					seen, err := trace.Next(t.Context())
					if err != nil {
						t.Error(err)
						continue
					}
					seen.Settle(t.Context())
					for _, o := range seen.Offers { // a queue may overflow while its sender is not scheduled
						if len(seen.Offers) != 2 || o.Fate != Delivered && (o.Fate != Dropped || o.Dropped[QueueFull] != 1) {
							t.Errorf("got %q", seen.text())
						}
					}
				}
				trace.End()
			}
		})
	}
	lookers.Wait()
	stop()
	publishers.Wait()
}

func TestTraceRecordIsLimitedInSize(t *testing.T) {
	g := newGroup()
	g.create("a")
	for i := range maxOffers + 5 {
		g.subscribe("a", fmt.Sprint(i))
	}
	h := New(Config{Group: g, Opener: discard{}})
	trace := h.Topic("a").Trace(1)
	defer trace.End()
	h.Topic("a").Publish(event(strings.Repeat("o", 2*maxTraceText), nil), nil)
	if seen := nextRecord(t, trace); len(seen.Offers) != maxOffers || seen.More != 5 || len(seen.Operation) != maxTraceText {
		t.Errorf("%d told of, %d more, operation of %d bytes", len(seen.Offers), seen.More, len(seen.Operation))
	}
}

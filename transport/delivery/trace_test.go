package delivery

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/fsm"
	"floe/topics"
)

// nextRecord returns the next record with its current outcome, without waiting for that to settle.
func nextRecord(t *testing.T, trace *Trace) *Traced {
	t.Helper()
	record, err := trace.Next(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	now, cancel := context.WithCancel(t.Context())
	cancel()
	record.Settle(now)
	return record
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
	h := start(t, Config{Cluster: g, Opener: o})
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
		record := nextRecord(t, trace)
		if diff := cmp.Diff(record.text(), want.to); diff != "" || record.Came != want.came {
			t.Errorf("%s, want %s (-got +want):\n%s", record.Came, want.came, diff)
		}
		if record.Operation != "tick" || record.Cost != 4 || record.Size != len(ev.Tail) || record.Plan.Topic.Name != "a" || record.More != 0 {
			t.Errorf("%s: %+v", record.Came, record)
		}
	}
	now, cancel := context.WithCancel(t.Context())
	cancel()
	if record, err := trace.Next(now); err == nil {
		t.Errorf("Next() = %+v, want no record after the four requested", record)
	}
	if !trace.Alive() {
		t.Error("Alive() = false, want true")
	}
	g.Commit(fsm.DestroyTopic{Name: "a", Force: true})
	if trace.Alive() {
		t.Error("a topic that was destroyed is alive")
	}
}

// manualOpener creates senders that do nothing, so that the test can drive the receiver.
type manualOpener struct{ r *Receiver }

func (o *manualOpener) Subscriber(r *Receiver, _ *topics.Topic, _ *topics.Subscription) Sender {
	o.r = r
	return noSender{}
}
func (*manualOpener) HandoverNote(string) []byte { return nil }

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
	h := start(t, Config{Cluster: g, Opener: o})
	trace := h.Topic("a").Trace(1)
	defer trace.End()
	h.Topic("a").Publish(event("x", nil), nil)
	o.r.Done(len(o.r.Take(nil, 1, 1<<20)))
	record := nextRecord(t, trace)
	if diff := cmp.Diff(record.text(), []string{"-1 a/s delivered, 0 before", "0 a/s waiting, 1 before"}); diff != "" || record.More != 0 {
		t.Errorf("%d more (-got +want):\n%s", record.More, diff)
	}
}

// Each case queues two events, traces the second, and then acts on the receiver before it reads the record.
func TestTraceOutcomeFollowsSenderReports(t *testing.T) {
	take := func(r *Receiver, n int) { r.Take(nil, n, 1<<20) }
	down := Failure{Class: Unreachable, Err: errors.New("connection refused")}
	for _, test := range []struct {
		name  string
		after func(r *Receiver, publish func())
		want  string
	}{
		{"nothing", func(*Receiver, func()) {}, "waiting, 1 before"},
		{"the first was delivered", func(r *Receiver, _ func()) { take(r, 1); r.Done(1) }, "waiting, 1 before"},
		{"both were taken", func(r *Receiver, _ func()) { take(r, 2) }, "sent, 1 before"},
		{"one of the two was delivered", func(r *Receiver, _ func()) { take(r, 2); r.Done(1) }, "sent, 1 before"},
		{"both were delivered", func(r *Receiver, _ func()) { take(r, 2); r.Done(1); r.Done(1) }, "delivered, 1 before"},
		{"both were lost", func(r *Receiver, _ func()) { take(r, 2); r.Lose(2, Doubtful) }, "dropped, 1 before, 2 doubtful"},
		{"one of the two was lost", func(r *Receiver, _ func()) { take(r, 2); r.Lose(1, Refused); r.Done(1) }, "delivered_or_dropped, 1 before, 1 refused"},
		{"the second was returned", func(r *Receiver, _ func()) { events := r.Take(nil, 2, 1<<20); r.Done(1); r.Return(events[1:]) }, "waiting, 1 before"},
		{"the first was returned", func(r *Receiver, _ func()) { r.Return(r.Take(nil, 2, 1<<20)[:1]); r.Done(1) }, "delivered, 1 before"},
		{"later events were delivered", func(r *Receiver, publish func()) {
			for range 10 {
				publish()
				r.Take(nil, 3, 1<<20)
			}
			r.Done(11)
		}, "sent, 1 before"},
		{"the receiver is unreachable", func(r *Receiver, _ func()) { r.Fail(down) }, "waiting, 1 before, retrying: connection refused"},
		{"the receiver was removed", func(r *Receiver, _ func()) { r.close(Removed) }, "dropped, 1 before, 1 removed, removed: connection refused"},
	} {
		t.Run(test.name, func(t *testing.T) {
			g, o := newGroup(), &manualOpener{}
			g.create("a")
			g.subscribe("a", "s", topics.Setting{Key: "retryCount", Value: "-1"})
			h := start(t, Config{Cluster: g, Opener: o})
			publish := func() { h.Topic("a").Publish(event("x", nil), nil) }
			publish()
			if strings.Contains(test.want, "removed") {
				o.r.Fail(down)
			}
			trace := h.Topic("a").Trace(1)
			defer trace.End()
			publish()
			test.after(o.r, publish)
			if diff := cmp.Diff(nextRecord(t, trace).text(), []string{"-1 a/s " + test.want}); diff != "" {
				t.Errorf("(-got +want):\n%s", diff)
			}
		})
	}
}

func TestTraceOfAQueueGroupsEventDoesNotWaitForAnotherInFlight(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		group := run.useGroup()
		trace := run.Topic("a").Trace(2)
		defer trace.End()
		run.acknowledged("a", 0, 2)
		group.DoneWith(group.Take(nil, 2, 1<<20)[1])
		if first, second := nextRecord(t, trace).Offers[0].Fate, nextRecord(t, trace).Offers[0].Fate; first != Sent || second != Delivered {
			t.Errorf("the events are %v and %v", first, second)
		}
	})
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
		h := New(Config{Cluster: g, Opener: o, Queue: test.limits})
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
	g.linkMessages("a", "7", 0)
	var refuse error
	h := New(Config{Cluster: g, Opener: o, Messages: func(topics.Messages, *Event) error { return refuse }})
	publish := func() []string {
		trace := h.Topic("a").Trace(1)
		defer trace.End()
		h.Topic("a").Publish(event("x", nil), nil)
		eventually(t, "the link has sent", func() bool { return h.Stats().Topics[0].Receivers[1].Queued == 0 })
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
	h := start(t, Config{Cluster: g, Opener: discard{}})
	ctx, stop := context.WithCancel(t.Context())
	var publishers, tracers sync.WaitGroup
	for range 2 {
		publishers.Go(func() {
			for ctx.Err() == nil {
				h.Topic("a").Publish(event("x", nil), nil)
			}
		})
	}
	for range 3 {
		tracers.Go(func() {
			for range 20 {
				trace := h.Topic("a").Trace(5)
				for range 5 {
					record, err := trace.Next(t.Context())
					if err != nil {
						t.Error(err)
						continue
					}
					record.Settle(t.Context())
					for _, o := range record.Offers { // a queue may overflow while its sender is not scheduled
						if len(record.Offers) != 2 || o.Fate != Delivered && (o.Fate != Dropped || o.Dropped[QueueFull] != 1) {
							t.Errorf("got %q", record.text())
						}
					}
				}
				trace.End()
			}
		})
	}
	tracers.Wait()
	stop()
	publishers.Wait()
}

func TestTraceRecordIsLimitedInSize(t *testing.T) {
	g := newGroup()
	g.create("a")
	for i := range maxOffers + 5 {
		g.subscribe("a", fmt.Sprint(i))
	}
	h := New(Config{Cluster: g, Opener: discard{}})
	trace := h.Topic("a").Trace(1)
	defer trace.End()
	h.Topic("a").Publish(event(strings.Repeat("o", 2*maxTraceText), nil), nil)
	if record := nextRecord(t, trace); len(record.Offers) != maxOffers || record.More != 5 || len(record.Operation) != maxTraceText {
		t.Errorf("offers, more, operation length = %d, %d, %d, want %d, 5, %d",
			len(record.Offers), record.More, len(record.Operation), maxOffers, maxTraceText)
	}
}

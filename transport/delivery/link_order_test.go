package delivery

import (
	"slices"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/topics"
)

// manualLink returns a topic and the receiver of its link to another server.
func manualLink(t *testing.T, maxAge time.Duration) (*Topic, *Receiver) {
	g, o := newGroup(), &manualOpener{}
	g.create("a")
	g.setPolicy(fsm.Policy{MaxAge: maxAge})
	g.Commit(fsm.Link{From: "a", Remote: &topics.Remote{Identity: topics.Identity{Name: "far"}}})
	topic := start(t, Config{Cluster: g, Opener: o}).Topic("a")
	topic.Publish(event("opens the link", nil), nil)
	o.r.Done(len(o.r.Take(nil, 1, 1<<20)))
	return topic, o.r
}

func TestTraceOfALinksEventResolvesWhileLaterOnesAreInFlight(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		topic, link := manualLink(t, time.Hour)
		topic.Publish(event("not traced", nil), nil)
		trace := topic.Trace(5)
		defer trace.End()
		for n := range 5 {
			topic.Publish(numberedEvent(n, 1), nil)
		}
		link.Take(nil, 6, 1<<20)
		link.Done(2)
		link.Lose(2, Refused)
		link.Done(1)
		for n, want := range []struct {
			fate    Fate
			refused uint64
		}{{Delivered, 0}, {Dropped, 1}, {Dropped, 1}, {Delivered, 0}} {
			if got := nextRecord(t, trace).Offers[0]; got.Fate != want.fate || got.Dropped[Refused] != want.refused {
				t.Errorf("event %d: %+v, want %+v", n, got, want)
			}
		}
		if got := nextRecord(t, trace).Offers[0].Fate; got != Sent {
			t.Errorf("the unanswered event is %s, want %s", got, Sent)
		}
	})
}

func TestDropExpiredKeepsTheOrderOfALinksOtherEvents(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		topic, link := manualLink(t, 3500*time.Millisecond)
		trace := topic.Trace(5)
		defer trace.End()
		var taken []*Event
		for n := range 5 {
			topic.Publish(numberedEvent(n, 1), nil)
			taken = link.Take(taken, 1, 1<<20)
			time.Sleep(time.Second)
		}
		// Events 0 and 1 are too old, but event 0 has already been sent again.
		if left := link.DropExpired(slices.Clone(taken[1:])); !slices.Equal(left, taken[2:]) {
			t.Fatalf("%d events are left, want the last 3 in order", len(left))
		}
		link.Done(2)
		for n, want := range []Fate{Delivered, Dropped, Delivered, Sent, Sent} {
			if got := nextRecord(t, trace).Offers[0].Fate; got != want {
				t.Errorf("event %d is %s, want %s", n, got, want)
			}
		}
	})
}

package delivery

import (
	"fmt"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/topics"
)

// idleOpener opens senders that take no events.
type idleOpener struct{}

func (idleOpener) Subscriber(*Receiver, *topics.Topic, *topics.Subscription) Sender {
	return noSender{}
}
func (idleOpener) HandoverNote(string) []byte { return nil }

func (idleOpener) Link(*Receiver, *topics.Topic, *topics.Link) Sender { return noSender{} }

func TestRemovalsCloseExactlyTheirReceiversAndCounters(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g, b := newGroup(), topics.Identity{Name: "topic.b", Category: "IceStorm"}
		g.create("a", "b")
		for i := range 100 {
			g.subscribe("a", fmt.Sprint(i))
		}
		remote := fsm.Link{From: "a", Remote: &topics.Remote{Identity: b}, Replace: true}
		g.Commit(remote)
		g.link("b", "b", 0)
		h := start(t, Config{Cluster: g, Opener: idleOpener{}})
		syncedRun{Hub: h}.publish("a", 0, 3, 8)
		syncedRun{Hub: h}.publish("b", 0, 1, 8)
		seventh := g.View().Graph.Topic("a").Subscriptions[7]
		remote.Cost = 5
		for _, step := range []struct {
			op   fsm.Op
			want [5]int // events of all and of one, link counters, tracked and open topics
		}{
			{remote, [5]int{303, 3, 2, 2, 1}},
			{fsm.Unsubscribe{Topic: "a", Identity: seventh.Identity}, [5]int{300, 0, 2, 2, 1}},
			{fsm.Link{From: "a", To: "b", Replace: true}, [5]int{297, 0, 2, 2, 1}},
			{fsm.Unlink{From: "b", Target: b}, [5]int{297, 0, 1, 1, 1}},
			{fsm.Batch{Ops: []fsm.Op{fsm.DestroyTopic{Name: "a"}, fsm.CreateTopic{Name: "a"}}}, [5]int{}},
		} {
			g.Commit(step.op)
			h.sweep()
			got := [5]int{h.Queued(1, 0), h.Queued(1, seventh.Serial), len(h.TopicStats(1).Passed) + len(h.TopicStats(2).Passed)}
			h.mu.Lock()
			got[3], got[4] = len(h.removals.handles)+len(h.removals.missing), len(h.open)
			h.mu.Unlock()
			if total := h.Total(); got != step.want || total != h.Stats().Total || total.Offered != 303 {
				t.Errorf("after %+v: %v, want %v; total %+v", step.op, got, step.want, total)
			}
		}
	})
}

func TestRemovalIsProvedByALaterViewOfTheSameGraph(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := &replayingGroup{fakeGroup: newGroup()}
		g.create("a")
		stale := g.View()
		g.subscribe("a", "s")
		later := *stale
		later.Index = g.View().Index
		h := start(t, Config{Cluster: g, Opener: idleOpener{}})
		syncedRun{Hub: h}.publish("a", 0, 1, 8)
		for i, v := range []*fsm.View{stale, &later} {
			g.shown.Store(v)
			if h.sweep(); h.Queued(1, 0) != 1-i {
				t.Errorf("view %d: %d events are queued", i, h.Queued(1, 0))
			}
		}
	})
}

func TestTotalIncludesEachNewReceiver(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := newGroup()
		g.create("a")
		h := start(t, Config{Cluster: g, Opener: idleOpener{}})
		for i, want := range []uint64{1, 3, 6} {
			g.subscribe("a", fmt.Sprint(i))
			syncedRun{Hub: h}.publish("a", 0, 1, 8)
			if got := h.Total().Queued; got != want {
				t.Errorf("%d events are queued, want %d", got, want)
			}
		}
	})
}

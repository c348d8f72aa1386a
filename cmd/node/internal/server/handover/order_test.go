package handover

import (
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/needs"
	"floe/transport/delivery"
	"floe/transport/http/api"
)

// deliver lets each node that is not held send ten events a second, for that long, and returns their numbers.
func (w *world) deliver(t *testing.T, d time.Duration) (got []int) {
	nodes := []*node{w.g, w.b, w.a}
	for _, n := range nodes {
		defer background(t, n.service.KeepOrder)()
	}
	for range d / (100 * time.Millisecond) {
		for _, n := range nodes {
			queued := numbers(n)
			w.locked(func() {
				if len(queued) > 0 && !n.held && !n.paused && !n.down {
					got, n.events, n.passed = append(got, queued[0]), n.events[1:], n.passed+1
				}
			})
		}
		pass(100 * time.Millisecond)
	}
	return got
}

func (n *node) accept(first, events int) {
	for i := range events {
		n.events = append(n.events, event(first+i, 0))
	}
}

// takerLeaves lets a hand all its events over, while g is a member.
func (w *world) takerLeaves(t *testing.T) {
	t.Helper()
	w.locked(func() { w.a.member, w.g.member = false, true })
	w.a.service.Give(t.Context())
	w.locked(func() { w.a.member, w.g.member = true, false })
	if left := numbers(w.a); len(left) > 0 {
		t.Errorf("a has kept %d events", len(left))
	}
}

func (n *node) returnEmpty(t *testing.T) {
	if err := os.Remove(n.service.config.OrderFile); err != nil {
		t.Fatal(err)
	}
	n.restart()
	n.service.FindTakers(t.Context())
}

func TestGiverThatReturnsEmptyWaitsOnlyForItsOwnEvents(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.give(t.Context())
		w.deliver(t, time.Second)
		if w.g.returnEmpty(t); !w.g.held {
			t.Error("it does not wait")
		}
		w.deliver(t, time.Second)
		w.a.accept(2000, 500)
		w.deliver(t, 50*time.Second)
		if w.g.service.FindTakers(t.Context()); w.g.held {
			t.Error("it waits")
		}
	})
}

func TestBatchKeepsTheNotesOfEvents(t *testing.T) {
	events := []*delivery.Event{event(1, 0).WithNote([]byte("path")), event(2, 0)}
	now := time.Now()
	got, err := decode(encode([]delivery.Parcel{{Events: events, Times: []int64{1, 2}}}, now), now)
	if err != nil || !reflect.DeepEqual(got[0].Events, events) {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestEventsArriveInOrderWhereverTheirBacklogIsSplit(t *testing.T) {
	needs.Time(t)
	for name, split := range map[string]func(*testing.T, *world){
		"newer events on the giver": func(t *testing.T, w *world) { w.give(t.Context()) },
		"join during the hand-over": func(t *testing.T, w *world) {
			w.g.service.give(t.Context(), func() bool { return len(w.a.events) == 0 })
		},
		"second taker": func(t *testing.T, w *world) {
			w.at("release", 2, func(do func() error) error { w.a.room = 10; return do() })
			w.give(t.Context())
		},
		"giver returns empty": func(t *testing.T, w *world) {
			w.give(t.Context())
			w.a.restart()
			w.g.returnEmpty(t)
		},
		"giver returns empty after its taker has left": func(t *testing.T, w *world) {
			w.give(t.Context())
			w.takerLeaves(t)
			w.g.returnEmpty(t)
		},
		"giver and taker swap roles": func(t *testing.T, w *world) {
			w.g.events, w.a.events = nil, w.g.events
			w.view.Servers, w.g.room = []fsm.Server{{ID: "a", Voter: true}, {ID: "g"}}, 8<<30
			w.takerLeaves(t)
			w.a.accept(backlog, 1)
			w.give(t.Context())
			for _, n := range []*node{w.g, w.a} { // each waits for the other, and the wrong one notices first
				stop := background(t, n.service.KeepOrder)
				pass(time.Second)
				stop()
				n.service.order.stopped.Store(false)
			}
		},
		"taker reboots": func(t *testing.T, w *world) {
			w.give(t.Context())
			w.a.down = true
			w.deliver(t, 2*time.Minute)
			w.a.down = false
		},
		"first of three parts joins the second": func(t *testing.T, w *world) {
			w.at("release", 3, func(do func() error) error { w.a.room = 10; return do() })
			w.give(t.Context())
			w.g.accept(backlog, 1)
			w.view.Servers, w.g.room = []fsm.Server{{ID: "g"}, {ID: "b", Voter: true}}, 8<<30
			w.takerLeaves(t)
		},
		"last of three parts joins the second": func(t *testing.T, w *world) {
			w.at("release", 2, func(do func() error) error { w.a.room = 10; return do() })
			w.give(t.Context())
			w.g.accept(backlog, 1)
			w.g.restart()
			w.a.room = 8 << 30
			w.give(t.Context())
		},
		"slow commit": func(t *testing.T, w *world) {
			w.g.events = w.g.events[:firstBatch]
			defer background(t, w.g.service.KeepOrder)()
			w.at(commitMethod.Name, 1, func(do func() error) error { time.Sleep(time.Second); return do() })
			w.give(t.Context())
		},
		"taker leaves and returns": func(t *testing.T, w *world) {
			w.give(t.Context())
			w.takerLeaves(t)
		},
		"taker leaves while the giver is a member again": func(t *testing.T, w *world) {
			w.give(t.Context())
			w.g.accept(backlog, 1)
			w.view.Servers, w.g.room = []fsm.Server{{ID: "b", Voter: true}, {ID: "g"}}, 8<<30
			stop := background(t, w.a.service.Report)
			w.takerLeaves(t)
			stop()
			w.a.down = true
			defer background(t, w.g.service.KeepOrder)()
			pass(5 * time.Second)
		},
	} {
		for _, restart := range []bool{false, true} {
			inWorld(t, func(t *testing.T, w *world) {
				split(t, w)
				w.g.accept(1000, 5)
				want, got := w.distinct(t), w.deliver(t, 3*time.Second)
				if restart {
					w.a.restart()
					w.b.restart()
					w.g.restart()
				}
				if got = append(got, w.deliver(t, 50*time.Second)...); len(got) != want || !slices.IsSorted(got) {
					t.Errorf("%s, restart %v: got %d of %d: %v", name, restart, len(got), want, got)
				}
				if files, _ := os.ReadDir(w.dir); len(files) > 0 && !w.a.down {
					t.Errorf("%s: the files %v remain", name, files)
				}
			})
		}
	}
}

func TestWaitForOlderEventsEnds(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*world)
		after  time.Duration
	}{
		"taker has newer events": {func(w *world) { w.a.accept(2000, 500) }, 49 * time.Second},
		"taker restarts":         {func(w *world) { w.a.accept(2000, 50); w.a.restart() }, 54 * time.Second},
		"taker is down":          {func(w *world) { w.a.down = true }, orderPatience},
		"taker is gone":          {func(w *world) { w.a.down, w.view.Servers = true, w.view.Servers[1:] }, 2 * time.Second},
		"taker is removed with its events": {func(w *world) {
			w.a.down, w.view.Servers = true, w.view.Servers[1:]
			w.g.service.remember(report{Handover: api.Handover{Node: "a", Remaining: 1}})
		}, formerPatience},
		"another cluster": {func(w *world) { w.view.ClusterID = "other" }, 0},
	} {
		inWorld(t, func(t *testing.T, w *world) {
			w.give(t.Context())
			w.g.accept(1000, 1)
			w.deliver(t, time.Second)
			c.change(w)
			w.deliver(t, c.after-time.Second)
			if warnings := strings.Join(w.g.service.Warnings(), "\n"); !strings.Contains(warnings, "node g holds 1 event until node a") {
				t.Errorf("%s: the wait ended early: %q", name, warnings)
			}
			if w.deliver(t, 3*time.Second); len(w.g.events) > 0 {
				t.Errorf("%s: the event still waits", name)
			}
		})
	}
}

func TestNodesThatWaitForEachOtherStillDeliver(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		for n, next := range map[*node]string{w.a: "b", w.b: "g", w.g: "a"} {
			n.events = nil
			n.accept(0, 5)
			n.service.order.follow(ahead{next: {0}})
		}
		if got := w.deliver(t, 10*time.Second); len(got) != 15 {
			t.Errorf("got %v", got)
		}
	})
}

func TestNothingWaitsForAMemberThatTookNothing(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.at("release", 1, func(do func() error) error { w.a.down = true; return do() })
		if w.give(t.Context()); w.b.held || len(w.b.events) != backlog {
			t.Errorf("b has %d events; held: %v", len(w.b.events), w.b.held)
		}
	})
}

func TestWaitOutlastsALongHandOverOfTheTaker(t *testing.T) {
	for _, callable := range []bool{true, false} {
		inWorld(t, func(t *testing.T, w *world) {
			w.give(t.Context())
			w.view.Servers = []fsm.Server{{ID: "b", Voter: true}}
			w.around = func(step, node string, do func() error) error {
				if node == "a" && step != "release" && !callable {
					return errBroken
				}
				if step == "release" {
					defer time.Sleep(formerPatience)
				}
				return do()
			}
			background(t, w.a.service.Report)
			stop := background(t, w.g.service.KeepOrder)
			w.takerLeaves(t)
			pass(5 * time.Second)
			stop()
			if waits := w.g.service.order.waits(); len(waits) != 1 || waits["b"][0].end != backlog {
				t.Errorf("callable %v: g waits for %v", callable, waits)
			}
		})
	}
}

func TestTakerThatHasSavedItsBacklogsDoesNotEndTheWait(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.give(t.Context())
		background(t, w.a.service.KeepOrder)()
		w.a.events = nil
		background(t, w.g.service.KeepOrder)
		if pass(time.Second); len(w.g.service.order.waits()) == 0 {
			t.Error("the wait has ended")
		}
	})
}

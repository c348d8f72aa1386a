package handover

import (
	"context"
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/absence"
	"floe/transport/delivery"
	"floe/transport/http/api"
)

func (w *world) give(ctx context.Context) api.Handover {
	w.g.service.Give(ctx)
	return w.g.service.own()
}

// distinct returns the number of events on all nodes, and fails the test if one is there twice.
func (w *world) distinct(t *testing.T) int {
	t.Helper()
	all := slices.Sorted(slices.Values(numbers(w.a, w.b, w.g)))
	if n := len(slices.Compact(all)); n != len(all) {
		t.Errorf("%d events are stored twice", len(all)-n)
	}
	return len(all)
}

// The spools are checked around every step, because they are all that a crash at that point would leave.
func TestGiveMovesAllInOrderAndNeverStoresAnEventTwice(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.g.events[70] = event(70, 3*pieceBytes)
		want := numbers(w.g)
		w.around = func(_, _ string, do func() error) error {
			err := do()
			if missing := backlog - w.distinct(t); missing > firstBatch+len(numbers(w.a))/4 {
				t.Errorf("a crash would lose %d events", missing)
			}
			return err
		}
		h := w.give(t.Context())
		if !reflect.DeepEqual(h, api.Handover{Node: "g", State: api.HandoverFinished, Moved: backlog, To: []string{"a"}}) ||
			!slices.Equal(numbers(w.a), want) || w.g.paused {
			t.Errorf("%+v; a has %v", h, numbers(w.a))
		}
	})
}

func TestFaultsDoubleNothingAndLoseOnlyWhatIsReported(t *testing.T) {
	const second = firstBatch * 5 / 4
	for name, c := range map[string]struct {
		fault func(w *world, do func() error) error
		// unconfirmed is the result if the fault hits the commit. onlyA means that no other member is needed.
		unconfirmed int
		onlyA       bool
	}{
		"request lost":   {func(*world, func() error) error { return errBroken }, 0, true},
		"reply lost":     {func(_ *world, do func() error) error { do(); return errBroken }, 0, true},
		"restart before": {func(w *world, do func() error) error { w.a.restart(); return do() }, 0, true},
		"restart during": {func(w *world, do func() error) error { do(); w.a.restart(); return errBroken }, second, true},
		"death before":   {func(w *world, do func() error) error { w.a.down = true; return do() }, 0, false},
		"death during":   {func(w *world, do func() error) error { do(); w.a.down = true; return errBroken }, second, false},
		"taker leaves":   {func(w *world, do func() error) error { w.a.refusal = errBroken; return do() }, 0, false},
		"taker is full":  {func(w *world, do func() error) error { w.a.room = 10; return do() }, 0, false},
		"other has more": {func(w *world, _ func() error) error { w.b.room *= 4; return errBroken }, 0, true},
	} {
		for step, unconfirmed := range map[string]int{uploadMethod.Name: 0, commitMethod.Name: c.unconfirmed} {
			inWorld(t, func(t *testing.T, w *world) {
				w.at(step, 2, func(do func() error) error { return c.fault(w, do) })
				h := w.give(t.Context())
				if w.distinct(t) != backlog || h.Unconfirmed != unconfirmed || h.Moved != backlog-unconfirmed ||
					!slices.IsSorted(numbers(w.a, w.b)) || c.onlyA != (len(w.b.events) == 0) {
					t.Errorf("%s at %s: %+v", name, step, h)
				}
			})
		}
	}
}

func TestDurableEventsAreInASpoolAtEveryStep(t *testing.T) {
	for name, fault := range map[string]func(*world, func() error) error{
		"none":           func(_ *world, do func() error) error { return do() },
		"restart before": func(w *world, _ func() error) error { w.a.restart(); return errBroken },
		"death before":   func(w *world, _ func() error) error { w.a.down = true; return errBroken },
		"death during":   func(w *world, do func() error) error { do(); w.a.down = true; return errBroken },
		"failed sync":    func(w *world, do func() error) error { w.a.diskErr = errBroken; return do() },
	} {
		for _, step := range []string{commitMethod.Name, "release"} {
			inWorld(t, func(t *testing.T, w *world) {
				w.g.durable = true
				w.at(step, 2, func(do func() error) error { return fault(w, do) })
				faulty := w.around
				w.around = func(step, node string, do func() error) error {
					err := faulty(step, node, do)
					if n := len(slices.Compact(slices.Sorted(slices.Values(numbers(w.a, w.b, w.g))))); n != backlog {
						t.Errorf("%s: only %d events are stored after %s", name, n, step)
					}
					return err
				}
				h := w.give(t.Context())
				if h.Remaining+h.Unconfirmed > 0 || name == "none" && w.distinct(t) != h.Moved {
					t.Errorf("%s at %s: %+v", name, step, h)
				}
			})
		}
	}
}

func TestCheckLeaveRefusesOnlyToStrandDurableEvents(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.a.service.taker.config.NoSpool, w.b.down = true, true
		if w.a.down = true; w.g.service.CheckLeave(t.Context()) != nil {
			t.Error("ordinary events prevent a leave")
		}
		w.g.durable, w.a.down, w.b.down, w.b.room = true, false, false, 100*backlog-1
		const want = "node g has 500 durable events that no member can take (node a: its spool is off; node b: it has no room for more events)"
		if err := w.g.service.CheckLeave(t.Context()); err == nil || err.Error() != want || w.g.service.own().Durable != backlog {
			t.Errorf("got %v", err)
		}
		if w.b.room++; w.g.service.CheckLeave(t.Context()) != nil {
			t.Error("refused although b has room")
		}
	})
}

func TestEventsStayIfTheyCannotBeMoved(t *testing.T) {
	for reason, prepare := range map[string]func(*world){
		"node a: it does not respond: broken; node b: it has no room for more events": func(w *world) { w.a.down, w.b.room = true, 0 },
		"node a: EOF; node b: EOF": func(w *world) { w.a.readErr, w.b.readErr = io.EOF, io.EOF },
		"EOF":                      func(w *world) { w.g.readErr = io.EOF },
		"it knows no member":       func(w *world) { w.view.Servers = []fsm.Server{{ID: "g"}} },
		"broken":                   func(w *world) { w.g.diskErr = errBroken },
		"node a: broken; node b: broken": func(w *world) {
			w.at("release", 1, func(do func() error) error { w.a.refusal, w.b.refusal = errBroken, errBroken; return do() })
		},
	} {
		inWorld(t, func(t *testing.T, w *world) {
			prepare(w)
			h := w.give(t.Context())
			if h.Remaining != backlog || w.distinct(t) != backlog || h.Reason != reason || w.g.paused ||
				!strings.Contains(w.g.log.String(), "[WARN]  queued events stay on this node: events=500") {
				t.Errorf("want %q, got %+v and the log %s", reason, h, &w.g.log)
			}
		})
	}
}

func TestMemberThatKeepsFailingIsPassedOver(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.a.diskErr = errBroken
		if h := w.give(t.Context()); h.Unconfirmed != 0 || len(w.b.events) != backlog {
			t.Errorf("with failing commits: %+v", h)
		}
	})
	inWorld(t, func(t *testing.T, w *world) {
		w.around = func(step, node string, do func() error) error {
			if step == uploadMethod.Name && node == "a" {
				return errBroken
			}
			return do()
		}
		if h := w.give(t.Context()); len(w.b.events) != backlog {
			t.Errorf("with failing uploads: %+v", h)
		}
	})
}

func TestEventsWithoutAReceiverCountAsDiscarded(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.a.lacksSub = true
		if h := w.give(t.Context()); h.Discarded != backlog || h.Moved != 0 || len(h.Warnings()) != 1 {
			t.Errorf("%+v", h)
		}
	})
}

func TestStopCompletesTheBatchAndKeepsTheRest(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		w.at("release", 1, func(do func() error) error { stop(); time.Sleep(time.Second); return do() })
		if h := w.give(ctx); h.Moved != firstBatch || h.Remaining != backlog-firstBatch || h.Reason != errStopped.Error() {
			t.Errorf("%+v", h)
		}
	})
}

func TestGiveWaitsForEventsInFlightAndForItsClient(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		begin := time.Now()
		w.g.inFlight = 1
		w.g.service.Lookup(t.Context(), "g")
		time.AfterFunc(time.Second, func() {
			if len(numbers(w.a)) > 0 {
				t.Error("events overtook the one in flight")
			}
			w.locked(func() { w.g.inFlight = 0 })
			time.Sleep(time.Second / 2)
			w.g.service.Lookup(t.Context(), "g")
		})
		if h := w.give(t.Context()); h.Moved != backlog || time.Since(begin) != 1500*time.Millisecond {
			t.Errorf("%+v after %v", h, time.Since(begin))
		}
	})
}

func TestWatchGivesOnlyWhileTheNodeIsAFormerMember(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.g.member = true
		w.at("release", 1, func(do func() error) error { w.locked(func() { w.g.member = true }); return do() })
		background(t, w.g.service.Watch)
		for i, step := range []struct {
			change      func()
			state       string
			onA, pauses int
		}{
			{func() {}, api.HandoverIdle, 0, 0},
			{func() { w.g.member, w.g.mayRejoin = false, true }, api.HandoverIdle, 0, 0},
			{func() { w.g.mayRejoin, w.g.down = false, true }, api.HandoverFinished, 0, 0},
			{func() { w.g.down = false }, api.HandoverIdle, firstBatch, 1}, // it joins during the first batch
			{func() { w.g.member = false }, api.HandoverFinished, backlog, 2},
			{func() { w.g.events, w.b.room = append(w.g.events, event(backlog, 0)), 4<<30 }, api.HandoverFinished, backlog + 1, 3},
		} {
			w.locked(step.change)
			w.g.standingChanged.Fire()
			pass(time.Minute)
			if h := w.g.service.own(); h.State != step.state || len(numbers(w.a)) != step.onA || w.g.pauses != step.pauses {
				t.Fatalf("step %d: %+v after %d pauses", i, h, w.g.pauses)
			}
		}
	})
}

func TestGiveEndsAlthoughEventsStayInFlightOrKeepArriving(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.g.inFlight = 5
		if h := w.give(t.Context()); h.Moved != backlog || h.Remaining != 5 || !strings.Contains(h.Reason, "not yet acknowledged") {
			t.Errorf("%+v", h)
		}
	})
	inWorld(t, func(t *testing.T, w *world) {
		w.at("release", 1, func(do func() error) error { w.g.events = slices.Repeat(w.g.events, 3); return do() })
		if h := w.give(t.Context()); h.Moved < backlog || h.Remaining < backlog {
			t.Errorf("%+v", h)
		}
	})
}

func sampleBatch() []delivery.Parcel {
	return []delivery.Parcel{{
		Durable: true, Keep: time.Hour, Retry: time.Minute, Cluster: "c", Topic: 3,
		Events: []*delivery.Event{event(0, 1), event(1, 2).MarkForeign()}, Times: []int64{5, 6},
		Shares: []delivery.Share{{Serial: 8, Label: []byte("\xff"), From: 1, To: 2}},
	}}
}

func TestTakerAcceptsOnlyACompleteCurrentBatch(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		taker, data := w.a.service.taker, encode(sampleBatch(), time.Now())
		upload := func(id string, from, to int) error {
			return taker.upload(t.Context(), "g", piece{id, len(data), from, append(data, 0)[from:to]})
		}
		commit := func(id, want string) {
			t.Helper()
			if got, _ := taker.commit(t.Context(), "g", commitRequest{ID: id}); got.Outcome != want {
				t.Errorf("commit of %s: %+v, want %s", id, got, want)
			}
		}
		if upload("x", 5, 9) == nil || upload("x", 0, 5) != nil || upload("x", 6, 9) == nil || upload("y", 5, 9) == nil ||
			upload("x", 5, len(data)+1) == nil {
			t.Error("a piece was accepted out of place")
		}
		commit("x", refused)
		for range 2 {
			upload("y", 0, len(data))
			commit("x", unknown)
			commit("y", taken)
		}
		pass(batchLease)
		if commit("y", unknown); len(w.a.events) != 2 {
			t.Errorf("%d events were taken, want 2", len(w.a.events))
		}
	})
}

func FuzzDecode(f *testing.F) {
	now := time.Now()
	if got, err := decode(encode(sampleBatch(), now), now); err != nil || !reflect.DeepEqual(got, sampleBatch()) || count(got) != 1 {
		f.Fatalf("decoded %+v: %v", got, err)
	}
	for _, s := range []delivery.Share{{To: 2}, {From: -1}, {From: 2, To: 1}, {To: 3}} {
		b := sampleBatch()
		b[0].Shares[0] = s
		f.Add(encode(b, now))
	}
	f.Add(encode([]delivery.Parcel{{Events: []*delivery.Event{{Tail: []byte{9}}}, Times: []int64{0}, Shares: []delivery.Share{{To: 1}}}}, now))
	f.Fuzz(func(t *testing.T, data []byte) {
		parcels, _ := decode(data, now)
		for _, p := range parcels {
			for _, s := range p.Shares {
				for _, e := range slices.Clip(p.Events)[s.From:s.To] {
					if _, err := delivery.NewEvent(e.Tail); err != nil {
						t.Error(err)
					}
				}
			}
		}
	})
}

func TestGiverThatIsAMemberAgainAfterAnAbsenceKeepsTheRest(t *testing.T) {
	absence.Each(t, func(t *testing.T, away *absence.Node) {
		w := newWorld(t)
		w.around = func(_, _ string, do func() error) error {
			if len(w.a.events) > 0 && !w.g.member {
				away.Leave(time.Minute)
				w.g.member = true
			}
			if err := away.IO(); err != nil {
				return notSent{err}
			}
			return do()
		}
		stop := background(t, w.g.service.Watch)
		pass(5 * time.Minute)
		stop()
		const twoBatches = 2*firstBatch + firstBatch/4 // the second had begun, and may be completed
		if all, moved := w.distinct(t), len(numbers(w.a, w.b)); all != backlog || moved < firstBatch || moved > twoBatches {
			t.Errorf("%d events in all, %d moved", all, moved)
		}
	})
}

func TestCheckRemoveRefusesOnlyForARunningMemberWithoutATaker(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.view.Servers = append(w.view.Servers, fsm.Server{ID: "g"})
		w.g.durable = true
		check := func(refused bool) {
			t.Helper()
			w.a.service.Lookup(t.Context(), "g")
			if err := w.a.service.CheckRemove(t.Context(), "g"); (err != nil) != refused {
				t.Errorf("error = %v", err)
			}
		}
		check(false)
		w.a.room, w.b.room = 1, 1
		check(true)
		w.g.down = true
		check(false)
	})
}

func TestDurableEventsInFlightAloneStartAHandover(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.g.events, w.g.inFlight, w.g.durable = nil, 3, true
		w.give(t.Context())
		if w.g.pauses != 1 {
			t.Errorf("%d hand-overs, want 1", w.g.pauses)
		}
	})
}

func TestFailingHandoverSeldomRecallsEvents(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.g.inFlight, w.g.durable, w.g.readErr = 3, true, errBroken
		stop := background(t, w.g.service.Watch)
		pass(2 * recalledInterval)
		stop()
		if h := w.g.service.own(); w.g.pauses != 2 || !h.Failed {
			t.Errorf("%d hand-overs, want 2 that fail: %+v", w.g.pauses, h)
		}
	})
}

func TestPiecesGrowOnlyOnAFastLineAndStartOverAfterAFailure(t *testing.T) {
	for name, c := range map[string]struct {
		callTime       time.Duration
		failing, calls int
	}{
		"far and fast": {callTime: 100 * time.Millisecond, calls: 4},
		"slow":         {callTime: time.Second, calls: 15},
		"third fails":  {callTime: 100 * time.Millisecond, failing: 3, calls: 3 + 4},
	} {
		inWorld(t, func(t *testing.T, w *world) {
			w.g.events = []*delivery.Event{event(0, 14*pieceBytes)}
			calls := 0
			w.around = func(step, _ string, do func() error) error {
				if step != uploadMethod.Name {
					return do()
				}
				calls++
				time.Sleep(c.callTime)
				if calls == c.failing {
					return errBroken
				}
				return do()
			}
			if h := w.give(t.Context()); h.Moved != 1 || calls != c.calls {
				t.Errorf("%s: moved %d events in %d calls, want 1 in %d", name, h.Moved, calls, c.calls)
			}
		})
	}
}

func TestPieceSizeFollowsTheLineWithinItsLimits(t *testing.T) {
	for _, c := range []struct {
		size, sent int
		took       time.Duration
		want       int
	}{
		{batchBytes, batchBytes, time.Millisecond, batchBytes},
		{batchBytes, batchBytes, 3 * time.Second, batchBytes / 2},
		{pieceBytes, pieceBytes, 3 * time.Second, pieceBytes},
		{pieceBytes, 100, time.Millisecond, pieceBytes}, // a short piece says nothing about the rate
	} {
		if got := nextPieceSize(c.size, c.sent, c.took); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

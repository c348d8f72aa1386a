package manager

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/scripts/rmrapp"
)

func likeTheLibrary(c *rmrapp.Config) { c.Forgiving = false }

func wantPromptSubscriptions(t *testing.T, m *testManager, e2t *rmrapp.App) {
	t.Helper()
	for i := range 10 {
		if took := timeSubscription(t, m, e2t); i > 0 && took > 2*parseTime(0, 0) {
			t.Fatalf("subscription %d took %v", i, took)
		}
	}
}

func TestSubscriptionsInARowReachE2TThatAFailoverMuted(t *testing.T) {
	for _, chunk := range []int{0, 256} {
		memnet.Run(t, fmt.Sprint("chunk ", chunk), func(t *testing.T) {
			g, split := newFakeNode(t), func(c *Config) { c.Chunk, c.DeltaTimeout = chunk, 0 }
			old := serve(t, g, split)
			a := start(t, old.address, likeTheLibrary)
			g.load(t, "mse|100|-1|a:1")
			g.must(t, addE2T(a.ID()))
			time.Sleep(time.Second)
			a.Pause(true)
			timeSubscription(t, old)
			old.halt()
			m := serve(t, g, split)
			for range 2 {
				a.Pause(true)
				time.Sleep(5 * time.Second)
				for i := range 3 {
					if took := timeSubscription(t, m); (took > 0) != (i == 0) {
						t.Errorf("subscription %d waited %v for the paused E2T", i, took)
					}
				}
				time.Sleep(time.Second / 2)
				a.Pause(false)
				for _, rest := range []time.Duration{2 * time.Second, time.Minute} {
					time.Sleep(rest)
					wantPromptSubscriptions(t, m, a)
				}
			}
			if e, _ := a.Last(); e.Unsent == "" || m.AllApps(t.Context())[0].State == "current" {
				t.Errorf("the E2T counts as acknowledging: %+v", e)
			}
			noFaults(t, a)
		})
	}
}

func TestSubscriptionsInARowReachE2TThatStopsAcknowledging(t *testing.T) {
	for _, afterTakeover := range []bool{false, true} {
		memnet.Run(t, fmt.Sprint("after a takeover: ", afterTakeover), func(t *testing.T) {
			g := newFakeNode(t)
			g.load(t, "mse|100|-1|a:1")
			m := serve(t, g)
			a := start(t, m.address)
			g.must(t, addE2T(a.ID()))
			time.Sleep(time.Second)
			if afterTakeover {
				g.must(t, standbyOn, standbyOff)
				time.Sleep(time.Second)
			}
			a.SetAnswer(rmrapp.Silent)
			if !afterTakeover {
				if took := timeSubscription(t, m); took < maxAwait*9/10 {
					t.Errorf("waited only %v for an E2T that may still be parsing", took)
				}
				time.Sleep(15 * time.Second)
			}
			wantPromptSubscriptions(t, m, a)
		})
	}
}

func TestE2TIsAwaitedAgainAfterAPause(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		g.load(t, "mse|100|-1|a:1")
		m := serve(t, g)
		a := start(t, m.address)
		g.must(t, addE2T(a.ID()))
		time.Sleep(time.Second)
		timeSubscription(t, m, a)
		for round := range 3 {
			a.Pause(true)
			if timeSubscription(t, m) == 0 {
				t.Errorf("not awaited after %d pauses", round)
			}
			a.Pause(false)
			time.Sleep(time.Second / 2)
		}
	})
}

func TestDrainCheckFailsIfTheAppIsPausedAgainOrGone(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		m, a := serve(t, newFakeNode(t)), start(t, "")
		time.AfterFunc(drainTime/2, func() { a.Pause(true) })
		time.AfterFunc(time.Minute, func() { a.Pause(false) })
		time.AfterFunc(time.Minute+drainTime*3/2, a.Close)
		for i, want := range []bool{false, true, false} {
			if m.hasDrained(t.Context(), a.ControlAddress()) != want {
				t.Errorf("check %d: drained = %v", i, !want)
			}
		}
	})
}

func TestParseTimeGrowsWithTheTableAndTheLoad(t *testing.T) {
	const ms = time.Millisecond
	got := [...]time.Duration{parseTime(0, 0), parseTime(1<<20, 0), parseTime(0, 10*ms), parseTime(0, time.Hour)}
	if want := [...]time.Duration{40 * ms, 140 * ms, 80 * ms, 125 * ms}; got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestCheckIsRepeatedUntilItPassesOrTheConnectionCloses(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		d, c := newDriver(serve(t, newFakeNode(t)).Manager, "a:1"), &conn{done: make(chan struct{})}
		var calls atomic.Int32
		third := func(context.Context) bool { return calls.Add(1) == 3 }
		d.check(c, drained{c}, third)
		<-d.checked
		d.check(c, drained{c}, third)
		close(c.done)
		time.Sleep(time.Minute)
		if calls.Load() != 4 {
			t.Errorf("%d calls, want 3 and 1", calls.Load())
		}
		if d.m.hasRead(t.Context(), checkRead{c, &push{content: &content{}}, "127.0.0.1:1"}) {
			t.Error("a closed port has read a table")
		}
	})
}

func TestListenOnlyAppThatAFailoverMutedIsBehind(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		g.load(t, "mse|100|-1|a:1")
		old := serve(t, g)
		a := start(t, "", likeTheLibrary)
		g.must(t, fsm.ChangeListeners{Add: []string{a.ControlAddress()}})
		time.Sleep(2 * time.Second)
		a.Pause(true)
		g.load(t, "mse|100|-1|b:1")
		time.Sleep(4 * time.Second)
		old.halt()
		record := g.View().Apps[0]
		g.must(t, fsm.AckApps{Acks: []fsm.AppAck{{Name: record.Name, Serial: record.Serial}}}) // as after a disconnection
		a.Pause(false)
		wait(t, a, "is mute", (*rmrapp.App).Mute)
		m := serve(t, g)
		time.Sleep(time.Minute)
		if got := m.AllApps(t.Context())[0]; got.State != "behind" || got.VersionAcked != 0 || routeOf(a, 100) != "b:1" {
			t.Errorf("route to %s, status %+v", routeOf(a, 100), got)
		}
		a.Close()
		time.Sleep(time.Minute)
		if got := m.AllApps(t.Context())[0]; got.State != "unreachable" || got.Mute {
			t.Errorf("after its end: %+v", got)
		}
	})
}

func TestListenOnlyAppThatRefusesAfterASilenceHasNoTable(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		g.load(t, "mse|100|-1|a:1")
		m, a := serve(t, g), start(t, "")
		a.SetAnswer(rmrapp.Silent)
		g.must(t, fsm.ChangeListeners{Add: []string{a.ControlAddress()}})
		time.Sleep(time.Minute)
		a.SetAnswer(rmrapp.Refusing)
		time.Sleep(2 * time.Minute)
		if got := m.AllApps(t.Context())[0]; got.State != "no-table" {
			t.Errorf("status %+v", got)
		}
	})
}

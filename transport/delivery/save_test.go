package delivery

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
	"floe/topics"
)

// hubRun is one run of a hub, from start to stop, with subscribers on topic "a".
type hubRun struct {
	*Hub
	opener *fakeOpener
}

func retryForeverGroup(subscribers ...string) *fakeGroup {
	g := newGroup()
	g.create("a")
	for _, s := range subscribers {
		g.subscribe("a", s, topics.Setting{Key: "retryCount", Value: "-1"})
	}
	return g
}

func startRun(t *testing.T, g *fakeGroup, c BudgetConfig, away ...string) hubRun {
	o := newOpener()
	for _, id := range away {
		o.setFail(id, &Failure{Err: errors.New("away")})
	}
	h := start(t, Config{Cluster: g, Opener: o, Budget: openBudget(t, c)})
	h.Resume()
	return hubRun{h, o}
}

func (l hubRun) publish(from, to int) (names []string) {
	for i := from; i < to; i++ {
		names = append(names, fmt.Sprintf("%01000d", i))
		l.Topic("a").Publish(event(names[i-from], nil), nil)
	}
	return names
}

func (l hubRun) stop(t *testing.T, wantSaved, wantLost int) {
	t.Helper()
	l.opener.mu.Lock() // ensures that no sender has events in flight
	l.Suspend()
	l.opener.mu.Unlock()
	if saved, lost := l.Save(t.Context()); saved != wantSaved || lost != wantLost {
		t.Fatalf("saved %d and lost %d, want %d and %d", saved, lost, wantSaved, wantLost)
	}
}

func (l hubRun) expect(t *testing.T, id string, want []string) {
	t.Helper()
	eventually(t, "nothing is queued", func() bool { return l.Stats().Total.Queued == 0 })
	if got := l.opener.got("a/" + id); !slices.Equal(got, want) {
		t.Errorf("%s got %d events, want %d in order", id, len(got), len(want))
	}
}

func TestBacklogSurvivesCleanStops(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g, c := retryForeverGroup("s", "renewed"), BudgetConfig{SpoolDir: t.TempDir(), SpoolBytes: 1 << 30}
		l := startRun(t, g, c, "s", "renewed")
		want := l.publish(0, 1500)
		l.stop(t, 3000, 0)

		early := New(Config{Cluster: g, Opener: newOpener(), Budget: openBudget(t, c)})
		early.Save(t.Context()) // a run that stops before it calls Resume

		l = startRun(t, g, c, "s", "renewed")
		want = append(want, l.publish(1500, 1600)...)
		l.stop(t, 3200, 0)

		g.unsubscribe("a", "renewed")
		g.subscribe("a", "renewed")
		c.SpoolBytes = 0 // saved events are delivered even if the spool is now off
		l = startRun(t, g, c)
		last := l.publish(1600, 1610)
		l.expect(t, "s", append(want, last...))
		l.expect(t, "renewed", last)
		if got := l.Stats().Total.Dropped[Removed]; got != 1600 {
			t.Errorf("%d events counted as removed, want 1600", got)
		}
		checkReleased(t, l.budget)
	})
}

func TestNothingIsDeliveredTwiceAfterACrash(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g, c := retryForeverGroup("s", "away"), BudgetConfig{SpoolDir: t.TempDir(), SpoolBytes: 1 << 30}
		l := startRun(t, g, c, "s", "away")
		l.publish(0, 200)
		l.stop(t, 400, 0)
		l = startRun(t, g, c, "away")
		eventually(t, "s has its events", func() bool { return len(l.opener.got("a/s")) == 200 })
		l.budget.Close()
		l = startRun(t, g, c)
		l.expect(t, "s", nil)
		checkReleased(t, l.budget)
	})
}

func TestStopWithoutASpoolCountsTheLoss(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l := startRun(t, retryForeverGroup("s"), BudgetConfig{}, "s")
		l.publish(0, 10)
		l.stop(t, 0, 10)
	})
}

func TestFullBudgetRemovesTheSubscriberByPolicy(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := retryForeverGroup("s", "away")
		l := startRun(t, g, BudgetConfig{}, "away")
		l.SetQueue(Limits{Policy: RemoveSubscriber})
		l.expect(t, "s", l.publish(0, 1500))
		if g.subscribed("a", "away") || !g.subscribed("a", "s") {
			t.Error("only the subscriber with the backlog should be removed")
		}
	})
}

func TestMessagesDoNotWaitForTheSpool(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l := startOn(t, retryForeverGroup("away"), BudgetConfig{SpoolDir: "spool", SpoolBytes: 1 << 30, Stall: time.Hour}, hungDisk(t))
		began := time.Now()
		for i := range 3000 {
			l.DeliverMessage("a", event(fmt.Sprintf("%01000d", i), nil))
		}
		if used, limit := l.budget.Memory(); used > limit*5/4 || l.Stats().Total.Lost() == 0 || time.Since(began) > 0 {
			t.Errorf("%d bytes in memory, %+v", used, l.Stats().Total)
		}
	})
}

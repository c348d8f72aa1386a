package delivery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/transport/delivery/internal/spool/crashfs"
)

func (g *fakeGroup) setPolicy(p fsm.Policy) {
	p.Pattern = "a"
	g.Commit(fsm.SetPolicy{Policy: p})
}

func (s pollingSender) MaxTail() int {
	if s.small {
		return 1000
	}
	return 100_000
}

// durableRun is a process whose topic "a" is durable, and has the subscriber "s".
type durableRun struct {
	syncedRun
	g    *fakeGroup
	disk *crashfs.FS
}

func withDurableTopic(t *testing.T, test func(*testing.T, *durableRun)) {
	virtual.Test(t, func(t *testing.T) {
		run := &durableRun{syncedRun{t: t}, newGroup(), crashfs.New()}
		run.g.create("a")
		run.g.subscribe("a", "s")
		run.g.setPolicy(fsm.Policy{Durable: true})
		run.cutPower()
		test(t, run)
	})
}

func (d *durableRun) cutPower() {
	d.disk = d.disk.Crash(nil)
	d.syncedRun = startOn(d.t, d.g, BudgetConfig{SpoolDir: "spool", SpoolBytes: 1 << 20, Sync: time.Second}, d.disk)
}

func (d *durableRun) acknowledged(topic string, from, to int) {
	d.t.Helper()
	for n := from; n < to; n++ {
		if err := d.Topic(topic).PublishAndConfirm(d.t.Context(), numberedEvent(n, 10)); err != nil {
			d.t.Fatal(err)
		}
	}
}

func (d *durableRun) subscriber() *Receiver {
	r, _ := d.opener.receivers.Load("a/s")
	return r.(*Receiver)
}

func TestAcknowledgedEventsSurviveAPowerCutOnEveryPath(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.g.create("ordinary")
		run.g.link("ordinary", "a", 0)
		for n, publish := range []func(*Event, *Burst){
			func(ev *Event, b *Burst) { run.Topic("a").Publish(ev, b) },
			func(ev *Event, b *Burst) { run.Topic("ordinary").Publish(ev, b) },
			func(ev *Event, b *Burst) { run.Topic("a").Deliver(ev, b) },
			func(ev *Event, b *Burst) { run.Topic("a").PublishTo(topics.Identity{Name: "s"}, ev, b) },
		} {
			var b Burst
			publish(numberedEvent(n, 10), &b)
			if provisional, err := b.Accepted(true); !provisional || err != nil || b.Confirm(t.Context()) != nil {
				t.Fatalf("path %d: %v, %v", n, provisional, err)
			}
			run.cutPower()
		}
		run.expect("a/s", 0, 4)
	})
}

func TestOnlyAnsweredEventsLeaveADurableBacklog(t *testing.T) {
	for _, stop := range []func(*Hub){
		func(*Hub) {}, (*Hub).closeAll, func(h *Hub) { h.Suspend(); h.Save(context.Background()) },
	} {
		withDurableTopic(t, func(t *testing.T, run *durableRun) {
			run.SetQueue(Limits{Events: 2, Policy: RemoveSubscriber})
			run.acknowledged("a", 0, 6)
			run.SetQueue(Limits{Events: 1})
			r := run.subscriber()
			taken := r.Take(nil, 5, 1<<20)
			r.DoneWith(taken[3])
			r.Drop(taken[1], Refused)
			r.Return(taken[2:3])
			r.DoneWith(taken[4])
			stop(run.Hub)
			time.Sleep(time.Second)
			run.cutPower()
			if got := run.take("a/s", 10); !slices.Equal(got, []int{0, 2, 5}) {
				t.Errorf("got %v", got)
			}
		})
	}
}

func TestEventsGetUniqueIDsThatLinksKeep(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		ev := event("e", map[string]string{keyID: "given", "cost": "3"}).MarkForeign()
		run.Topic("a").Deliver(ev, nil)
		run.Topic("a").Publish(ev, nil)
		run.Topic("a").Publish(ev, nil)
		virtual.Wait()
		var ids []string
		for _, got := range run.subscriber().Take(nil, 3, 1<<20) {
			id, _ := got.Parts().Context.Lookup(keyID)
			if ids = append(ids, string(id)); got.Parts().Context.Len() != 2 || got.Cost != 3 || !got.Foreign() {
				t.Errorf("the event became %q", got.Tail)
			}
		}
		want := []string{"given", run.idPrefix + "1", run.idPrefix + "2"}
		if run.cutPower(); !slices.Equal(ids, want) || strings.HasPrefix(ids[1], run.idPrefix) {
			t.Errorf("ids = %q, and the next process has %s", ids, run.idPrefix)
		}
	})
}

func TestDurableTopicRefusesWhatItCannotDeliver(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		a := run.Topic("a")
		if err := a.PublishAndConfirm(t.Context(), numberedEvent(0, 99_980)); !errors.Is(err, ErrTooLarge) {
			t.Errorf("an event without room for its id: %v", err)
		}
		run.wantStatus("1 publish was refused at", "")
		n := 0
		for n < 100 && a.PublishAndConfirm(t.Context(), numberedEvent(n, 50_000)) == nil {
			n++
		}
		problems := fmt.Sprint(run.Problems())
		for _, want := range []string{fmt.Sprintf(`subscriber "s" of topic "a" holds %d events`, n), "2 publishes were refused"} {
			if !strings.Contains(problems, want) {
				t.Errorf("problems = %s, want %s", problems, want)
			}
		}
		run.expect("a/s", 0, n)
		if time.Sleep(2 * time.Minute); len(run.Problems()) > 0 {
			t.Errorf("problems = %s", run.Problems())
		}
		noSpool := start(t, Config{Cluster: run.g, Opener: newOpener()})
		err := noSpool.Topic("a").PublishAndConfirm(t.Context(), event("e", nil))
		if !errors.Is(err, ErrNotAccepted) || !strings.Contains(noSpool.Problems()[0], "--spool-bytes") {
			t.Errorf("without a spool: %v, %s", err, noSpool.Problems())
		}
		run.g.Commit(fsm.Batch{Ops: []fsm.Op{fsm.DropPolicy{Pattern: "a"}, fsm.DestroyTopic{Name: "a"}}})
		if err := a.PublishAndConfirm(t.Context(), event("e", nil)); !errors.Is(err, ErrNotAccepted) {
			t.Errorf("without the topic: %v", err)
		}
	})
}

func TestAcknowledgedEventsOutliveTheirPolicy(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.acknowledged("a", 0, 3)
		run.subscriber().Take(nil, 3, 1<<20)
		run.g.Commit(fsm.DropPolicy{Pattern: "a"})
		for range 2 {
			run.subscriber().Fail(Failure{Class: Hard, Err: errors.New("gone")})
			time.Sleep(5 * time.Second)
			run.cutPower()
		}
		run.SetQueue(Limits{Events: 2})
		run.expect("a/s", 0, 3)
		time.Sleep(5 * time.Second)
		written := run.disk.Written()
		run.acknowledged("a", 3, 8)
		run.expect("a/s", 6, 8)
		if files, _ := run.disk.List(); run.disk.Written() > written || len(files) > 0 || run.Topic("a").current().durable {
			t.Errorf("the topic is still durable, with the files %v", files)
		}
	})
}

func TestUnreachableDurableUUIDIsKeptAndThenRemovedWithItsCount(t *testing.T) {
	for _, c := range []struct {
		class Class
		retry string
		kept  time.Duration
	}{{Unreachable, "0", 150 * time.Second}, {Hard, "1", 150 * time.Second}, {Unreachable, "5", 5 * time.Minute}} {
		virtual.Test(t, func(t *testing.T) {
			g, o, discards := newGroup(), newOpener(), make(chan Discard, 1)
			g.create("a")
			g.subscribe("a", modelUUID, topics.Setting{Key: "retryCount", Value: c.retry})
			o.setFail(modelUUID, &Failure{Class: c.class, Err: errors.New("down")})
			h := start(t, Config{Cluster: g, Opener: o, Budget: openBudgetOn(t, syncedConfig(t), crashfs.New()),
				Discarded: func(d Discard) { discards <- d }})
			began := time.Now()
			h.Topic("a").Publish(event("1", nil), nil) // the policy arrives before the removal is proposed
			g.setPolicy(fsm.Policy{Durable: true, Keep: 150 * time.Second})
			h.Topic("a").Publish(event("2", nil), nil)
			select {
			case d := <-discards:
				if d.Events != 2 || time.Since(began).Round(time.Second) != c.kept {
					t.Errorf("%+v: %+v after %v", c, d, time.Since(began))
				}
			case <-time.After(2 * c.kept):
				t.Errorf("%+v: the subscriber was not removed", c)
			}
		})
	}
}

func TestStalledSubscriberGetsOnlyEventsWithinTheMaxAge(t *testing.T) {
	for _, durable := range []bool{false, true} {
		withDurableTopic(t, func(t *testing.T, run *durableRun) {
			run.g.setPolicy(fsm.Policy{Durable: durable, MaxAge: 2050 * time.Millisecond})
			for n := range 300 {
				run.acknowledged("a", n, n+1)
				time.Sleep(100 * time.Millisecond)
			}
			run.expect("a/s", 280, 300)
			run.acknowledged("a", 0, 10)
			if time.Sleep(10 * time.Second); run.budget.Stats().Spool > 0 {
				t.Error("expired events stay in the spool")
			}
			if got := run.Stats().Total; got != (Counts{Offered: 310, Delivered: 20, Expired: 290}) || got.Lost() != 290 {
				t.Errorf("counts = %+v", got)
			}
		})
	}
}

func TestEventsThatExpireWhileTheNodeIsDownAreCounted(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.g.setPolicy(fsm.Policy{Durable: true, MaxAge: 3 * time.Second})
		run.acknowledged("a", 0, 20)
		run.crash()
		time.Sleep(4 * time.Second)
		run.cutPower()
		if time.Sleep(time.Second); run.Stats().Total != (Counts{Offered: 20, Expired: 20}) {
			t.Errorf("counts = %+v", run.Stats().Total)
		}
	})
}

func TestDeliveredEventsMakeRoomInTheSpoolAtOnce(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		for n := range 50 {
			if err := run.Topic("a").PublishAndConfirm(t.Context(), numberedEvent(n, 50_000)); err != nil {
				t.Fatal(n, err)
			}
			run.expect("a/s", n, n+1)
		}
	})
}

func TestBurstReportsAFailedSyncOnce(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		var b Burst
		run.acknowledged("a", 0, 1)
		run.disk.On(crashfs.Sync, func(string) error { return errors.New("broken") })
		for _, want := range []error{ErrNotSynced, nil} {
			refusal := run.Topic("a").PublishAndConfirm(WithBurst(t.Context(), &b), event("e", nil))
			if err := b.Confirm(t.Context()); refusal != nil || !errors.Is(err, want) {
				t.Errorf("got %v and %v, want %v", refusal, err, want)
			}
			run.disk.On(crashfs.Sync, nil)
			time.Sleep(5 * time.Second)
		}
	})
}

func TestReceiverWithoutEventsEndsItsDurabilityWithThePolicy(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.acknowledged("a", 0, 1)
		run.expect("a/s", 0, 1)
		if run.g.Commit(fsm.DropPolicy{Pattern: "a"}); run.Topic("a").current().durable {
			t.Error("the topic is still durable")
		}
	})
}

func TestTakenEventsExpireBeforeTheyAreSentAgain(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.g.setPolicy(fsm.Policy{MaxAge: 3 * time.Second})
		var taken []*Event
		for n := range 2 {
			run.acknowledged("a", n, n+1)
			taken = run.subscriber().Take(taken, 1, 1<<20)
			time.Sleep(2 * time.Second)
		}
		left := run.subscriber().DropExpired(slices.Clone(taken))
		if got := run.Stats().Total; !slices.Equal(left, taken[1:]) || got != (Counts{Offered: 2, Queued: 1, Expired: 1}) {
			t.Errorf("%d events are left, with the counts %+v", len(left), got)
		}
	})
}

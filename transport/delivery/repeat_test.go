package delivery

import (
	"errors"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/fsm"
	"floe/topics"
	"floe/transport/delivery/internal/spool/crashfs"
	"floe/transport/ice/proto"
)

var (
	thrown  = Failure{Unwilling, errors.New("no\n" + strings.Repeat("a frame\n", 100) + "database\n")}
	crashed = Failure{Unreachable, errors.New("reset")}
)

// withRetry runs test with three events for a subscriber whose policy repeats them for a minute.
func withRetry(t *testing.T, test func(*testing.T, *durableRun)) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.g.setPolicy(fsm.Policy{Durable: true, Retry: time.Minute})
		dir, opener := t.TempDir(), new(pollingOpener)
		run.syncedRun = syncedRun{start(t, Config{Cluster: run.g, Opener: opener, Node: "n1",
			Budget: openBudgetOn(t, BudgetConfig{SpoolDir: dir, SpoolBytes: 1 << 20}, run.disk.Crash(nil)),
			Record: func(string, Recipient, time.Time, proto.Event) []byte { return []byte("{}\n") }}), t, opener}
		run.acknowledged("a", 0, 3)
		test(t, run)
	})
}

// failFor makes the subscriber fail on whatever it gets for some seconds.
func (d *durableRun) failFor(seconds int, f Failure) {
	for range seconds {
		if taken := d.subscriber().Take(nil, 5, 1<<20); len(taken) > 0 {
			d.subscriber().Reject(f, taken...)
		}
		time.Sleep(time.Second)
	}
}

// wantStatus checks for a problem and a warning with these parts, or for none if a part is empty.
func (d *durableRun) wantStatus(problem, warning string) {
	d.t.Helper()
	for _, c := range [][2]string{{strings.Join(d.Problems(), "\n"), problem}, {strings.Join(d.Warnings(), "\n"), warning}} {
		if (c[0] == "") != (c[1] == "") || !strings.Contains(c[0], c[1]) {
			d.t.Errorf("got %q, want %q", c[0], c[1])
		}
	}
}

func TestStatusFollowsAnEventUntilItsFileIsGone(t *testing.T) {
	withRetry(t, func(t *testing.T, run *durableRun) {
		run.failFor(20, thrown)
		run.wantStatus("", `"s" of topic "a" keeps failing on an event, and later ones wait: "no ... database"`)
		run.failFor(38, thrown)
		run.wantStatus("set aside after --retry 1m", "")
		run.failFor(12, thrown)
		time.Sleep(5 * time.Second)
		r := run.subscriber()
		for range 4 {
			for _, ev := range r.Take(nil, 5, 1<<20) {
				r.DoneWith(ev)
			}
			time.Sleep(time.Second)
		}
		file := run.budget.failed.Path("a", "s")
		run.wantStatus(file+" on node n1 (1 event)", "")
		if c := run.Total(); c.Delivered != 2 || c.Dropped[Refused] != 1 {
			t.Errorf("counts = %+v", c)
		}
		os.Remove(file)
		run.acknowledged("a", 3, 6)
		time.Sleep(3 * time.Second)
		run.wantStatus("", "")
		if n := len(r.Take(nil, 5, 1<<20)); n != 3 {
			t.Errorf("%d events are in flight again", n)
		}
	})
}

func TestBacklogKeepsItsRetryAfterItsPolicyIsGone(t *testing.T) {
	for name, move := range map[string]func(*durableRun){
		"power cut": (*durableRun).cutPower,
		"hand-over": func(run *durableRun) {
			run.Pause()
			parcels := run.release(3)
			run.disk = crashfs.New()
			run.cutPower()
			if _, err := run.Adopt(run.t.Context(), parcels); err != nil {
				run.t.Fatal(err)
			}
		},
	} {
		withDurableTopic(t, func(t *testing.T, run *durableRun) {
			run.g.setPolicy(fsm.Policy{Durable: true, Retry: time.Minute})
			run.acknowledged("a", 0, 3)
			run.g.Commit(fsm.DropPolicy{Pattern: "a"})
			time.Sleep(2 * time.Second)
			move(run)
			run.failFor(20, thrown)
			if c := run.Total(); c.Queued != 3 {
				t.Errorf("after a %s, counts = %+v", name, c)
			}
		})
	}
}

func TestEventStaysIfItCannotBeSetAside(t *testing.T) {
	withRetry(t, func(t *testing.T, run *durableRun) {
		os.WriteFile(run.budget.config.SpoolDir+"/failed", nil, 0o600)
		run.failFor(80, thrown)
		if run.wantStatus("cannot be set aside", ""); run.Total().Queued != 3 {
			t.Errorf("counts = %+v", run.Total())
		}
		run.wantStatus("; repair the receiver or the spool", "")
	})
}

func TestLongAbsenceIsAWarningAndLeavesTimeForRepeats(t *testing.T) {
	withRetry(t, func(t *testing.T, run *durableRun) {
		run.failFor(5, crashed)
		run.subscriber().Fail(crashed)
		time.Sleep(5 * time.Minute)
		run.wantStatus("", `"s" of topic "a" is absent`)
		if run.failFor(20, thrown); run.Total().Queued != 3 {
			t.Errorf("counts = %+v", run.Total())
		}
	})
}

func TestFailuresWithoutRetryAreReported(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.acknowledged("a", 0, 7)
		run.failFor(45, crashed)
		run.wantStatus("a policy with --retry sets such an event aside", "")
		run.failFor(15, thrown)
		run.wantStatus(`"s" of topic "a" refused and so lost 7 events`, "")
		time.Sleep(lossShown)
		run.acknowledged("a", 7, 8)
		run.subscriber().Take(nil, 1, 1<<20)
		run.wantStatus("", "")
		time.Sleep(time.Minute)
		run.wantStatus("", "has not replied")
		run.Withhold(map[uint64]bool{run.subscriber().serial: true})
		run.wantStatus("", "is paused")
	})
}

func TestAbsentSubscribersWithAUUIDAreCountedByTopic(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		for _, name := range []string{"0b9f6c1e-51a1-4c0e-9d53-7d1f0e5a2b44", "1B9F6C1E-51A1-4C0E-9D53-7D1F0E5A2B44"} {
			run.g.subscribe("a", name)
			run.acknowledged("a", 0, 1)
			r, _ := run.opener.receivers.Load("a/" + name)
			r.(*Receiver).Fail(crashed)
		}
		run.wantStatus("", "is a UUID (2,")
	})
}

func TestStatusAdvisesToUnsubscribeOnlyASubscriberThatIsGone(t *testing.T) {
	const name = "0b9f6c1e-51a1-4c0e-9d53-7d1f0e5a2b44"
	for failure, want := range map[Failure]bool{
		{Unreachable, syscall.ECONNREFUSED}:   true,
		{Hard, errors.New("no such object")}:  true,
		{Unreachable, os.ErrDeadlineExceeded}: false,
		{Unreachable, syscall.EHOSTUNREACH}:   false,
	} {
		withDurableTopic(t, func(t *testing.T, run *durableRun) {
			run.g.subscribe("a", name)
			run.acknowledged("a", 0, 1)
			r, _ := run.opener.receivers.Load("a/" + name)
			r.(*Receiver).Fail(failure)
			run.wantStatus("", name)
			if got := strings.Join(run.Warnings(), "\n"); strings.Contains(got, "floe unsubscribe") != want {
				t.Errorf("%v: got %q, want the advice = %t", failure.Err, got, want)
			}
		})
	}
}

func TestTakeOverEndsAFailureAndKeepsWhatAStalePublisherAdds(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.acknowledged("a", 0, 3)
		old := run.subscriber()
		subscription := func() topics.Subscription { return run.g.View().Graph.Topic("a").Subscriptions[0] }
		wantLiveness := func(within time.Duration, want Liveness) {
			t.Helper()
			if got := run.Liveness(old.topic, old.serial, subscription().TakenOver, within); got != want {
				t.Errorf("got %+v", got)
			}
		}
		wantLiveness(time.Minute, Liveness{})
		taken := old.Take(nil, 2, 1<<20)
		old.Fail(crashed)
		time.Sleep(time.Second)
		wantLiveness(0, Liveness{Failing: true, Busy: true})
		old.DoneWith(taken[0])
		wantLiveness(0, Liveness{Busy: true})
		wantLiveness(time.Minute, Liveness{Busy: true, Failed: true, Replied: true})
		old.Fail(crashed)
		run.g.Commit(fsm.TakeOver{Topic: "a", Subscription: subscription()})
		wantLiveness(time.Minute, Liveness{})
		time.Sleep(time.Second)
		old.Reject(thrown, taken[1])
		offerToAll([]*Receiver{old}, numberedEvent(3, 10), run.budget.Now(), nil, nil)
		old.offer(numberedEvent(4, 10), run.budget.Now(), nil, nil)
		run.acknowledged("a", 5, 6)
		if c := run.Progress()[old.serial]; c != (Counts{Offered: 6, Delivered: 1, Queued: 5}) || run.failing.Load() != 0 || run.subscriber() == old {
			t.Errorf("counts = %+v", c)
		}
		run.cutPower()
		run.expect("a/s", 1, 6)
	})
}

func TestSegmentsOfScatteredEventsInFlightCountTowardsTheShare(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.g.create("b")
		run.g.subscribe("b", "s")
		run.g.Commit(fsm.SetPolicy{Policy: fsm.Policy{Pattern: "*", Durable: true}})
		publish := func(topic string) error {
			return run.Topic(topic).PublishAndConfirm(t.Context(), numberedEvent(0, 2000))
		}
		var held []*Event
		for n := 0; publish("a") == nil; n++ {
			ev := run.subscriber().Take(nil, 1, 1<<20)[0]
			if n%10 == 0 {
				held = append(held, ev)
			} else {
				run.subscriber().DoneWith(ev)
			}
		}
		if err := publish("b"); err != nil {
			t.Errorf("beside %d events in flight, another topic got: %v", len(held), err)
		}
		run.wantStatus("has used its share", "")
		if err := run.budget.store.WriteBeside(200<<10, func() error { return nil }); err != nil {
			t.Errorf("their segments keep the events from being set aside: %v", err)
		}
		run.cutPower()
		if full, other := publish("a"), publish("b"); full == nil || other != nil {
			t.Errorf("after a restart, got %v and %v", full, other)
		}
	})
}

func TestTopicOverItsShareRefusesAloneAndItsAdviceKeepsThePolicy(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.g.create("b")
		run.g.create("source")
		run.g.link("source", "a", 0)
		run.g.subscribe("b", "s")
		run.g.Commit(fsm.SetPolicy{Policy: fsm.Policy{Pattern: "*", Durable: true, Keep: 24 * time.Hour}})
		publish := func(topic string) error {
			return run.Topic(topic).PublishAndConfirm(t.Context(), numberedEvent(0, 20_000))
		}
		for publish("a") == nil {
		}
		if linked, other := publish("source"), publish("b"); linked == nil || other != nil || run.budget.Stats().Refused != 2 {
			t.Errorf("got %v and %v", linked, other)
		}
		run.wantStatus("floe policy set '*' --durable --keep 24h --max-age DURATION", "")
	})
}

func TestTopicOverItsShareRefusesOnlyTheEventsThatALinkCarriesToIt(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.g.create("all")
		run.g.create("cheap")
		run.g.link("all", "a", 0)
		run.g.link("cheap", "a", 1)
		run.g.subscribe("cheap", "s")
		run.g.Commit(fsm.SetPolicy{Policy: fsm.Policy{Pattern: "*", Durable: true}})
		publish := func(topic string) error {
			ev := event(string(make([]byte, 20_000)), map[string]string{"cost": "5"})
			return run.Topic(topic).PublishAndConfirm(t.Context(), ev)
		}
		for publish("a") == nil {
		}
		if publish("all") == nil {
			t.Error("a link of cost 0 has carried an event to the full topic")
		}
		if err := publish("cheap"); err != nil {
			t.Errorf("an event that the link filters was refused: %v", err)
		}
	})
}

func TestRejectedEventWaitsForTheOthersInFlightAndIsThenSentAlone(t *testing.T) {
	for _, last := range []func(*Receiver, *Event){
		(*Receiver).DoneWith, func(r *Receiver, ev *Event) { r.Drop(ev, TooLarge) }, func(r *Receiver, ev *Event) { r.Return([]*Event{ev}) },
	} {
		withRetry(t, func(t *testing.T, run *durableRun) {
			r := run.subscriber()
			taken := r.Take(nil, 2, 1<<20)
			r.Reject(thrown, taken[0])
			if len(r.Take(nil, 5, 1<<20)) > 0 {
				t.Error("a later event overtakes the rejected one")
			}
			last(r, taken[1])
			var again []*Event
			for range 3 {
				time.Sleep(time.Second)
				again = r.Take(again, 5, 1<<20)
			}
			if len(again) != 1 || string(again[0].Tail) != string(taken[0].Tail) {
				t.Errorf("then it took %v", again)
			}
		})
	}
}

func TestCrashLoopOutlastsKeepAndEndsWithTheEventSetAside(t *testing.T) {
	withRetry(t, func(t *testing.T, run *durableRun) {
		run.g.setPolicy(fsm.Policy{Durable: true, Keep: 25 * time.Second, Retry: time.Minute})
		for range 80 {
			r := run.subscriber()
			if taken := r.Take(nil, 5, 1<<20); len(taken) > 0 {
				r.Reject(crashed, taken...)
				r.Fail(Failure{Unreachable, errors.New("refused")})
			}
			time.Sleep(time.Second)
		}
		run.wantStatus("(1 event)", `keeps failing on an event, and later ones wait: "reset"`)
	})
}

func TestRefusalDropsThatVeryEventAndIsLoggedWithItsCount(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.acknowledged("a", 0, 5)
		var log strings.Builder
		r := run.subscriber()
		r.log = hclog.New(&hclog.LoggerOptions{Output: &log})
		for _, ev := range r.Take(nil, 5, 1<<20)[1:] {
			r.Reject(thrown, ev)
		}
		time.Sleep(2 * refusalsLogged)
		run.Problems() // takes the lock under which the log was written
		if got := log.String(); strings.Count(got, "\n") != 2 || !strings.Contains(got, `refused=4 error="no ... database"`) {
			t.Errorf("log: %s", got)
		}
		run.cutPower()
		run.expect("a/s", 0, 1)
	})
}

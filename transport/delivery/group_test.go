package delivery

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/fsm"
	"floe/topics"
)

// useGroup replaces the subscriber of the topic "a" with the queue group "g", and returns its receiver.
func (d *durableRun) useGroup() *Receiver {
	d.g.unsubscribe("a", "s")
	d.g.Commit(fsm.AddGroup{Topic: "a", Name: "g"})
	d.Topic("a").Alive() // it opens the receiver
	return d.receivers()[0]
}

func TestConditionOfAQueueGroup(t *testing.T) {
	const long = heldUpAfter + 1
	for name, test := range map[string]struct {
		report   GroupReport
		noWorker bool
		want     condition
	}{
		"nothing":                     {want: healthy},
		"one failure":                 {report: GroupReport{Failures: 1}, want: healthy},
		"one long delay":              {report: GroupReport{Failures: 1, FirstFailure: time.Hour, LastFailure: time.Hour}, want: healthy},
		"two failures":                {report: GroupReport{Failures: 2, FirstFailure: heldUpAfter - 1}, want: repeating},
		"failures for long":           {report: GroupReport{Failures: 2, FirstFailure: heldUpAfter}, want: stuck},
		"full without failures":       {report: GroupReport{Full: true}, want: healthy},
		"full of delays":              {report: GroupReport{Full: true, Failures: 1}, want: repeating},
		"full of delays for long":     {report: GroupReport{Full: true, Failures: 1, FirstFailure: long, LastFailure: long}, want: stuck},
		"at work":                     {report: GroupReport{Unanswered: heldUpAfter}, want: healthy},
		"no answer":                   {report: GroupReport{Unanswered: long}, want: silent},
		"no worker":                   {report: GroupReport{Failures: 1}, noWorker: true, want: absent},
		"its only worker has crashed": {report: GroupReport{Failures: 2, FirstFailure: long}, noWorker: true, want: stuck},
		"and has not returned":        {report: GroupReport{Failures: 2, FirstFailure: 2 * long, LastFailure: long}, noWorker: true, want: absent},
	} {
		if got := test.report.condition(test.noWorker); got != test.want {
			t.Errorf("%s: got %d, want %d", name, got, test.want)
		}
	}
}

func TestPowerCutRepeatsExactlyTheUnacknowledgedEventsOfAGroup(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		group := run.useGroup()
		run.acknowledged("a", 0, 9)
		taken := group.Take(nil, 9, 1<<20)
		for _, n := range []int{6, 4, 8, 1, 0} {
			group.DoneWith(taken[n])
		}
		time.Sleep(time.Second)
		run.cutPower()
		if got, want := run.take("a/g", 100), []int{2, 3, 5, 7}; !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}

func TestWhichLinksMayReachWorkers(t *testing.T) {
	floe := &topics.Remote{Identity: topics.Identity{Name: "b"}, Cluster: "other", Topic: 1}
	iceStorm := &topics.Remote{Identity: topics.Identity{Name: "b"}, Proxy: []byte("proxy")}
	for name, test := range map[string]struct {
		remote        *topics.Remote
		durable, want bool
	}{
		"durable, to floe":     {remote: floe, durable: true, want: true},
		"ordinary, to floe":    {remote: floe},
		"durable, to IceStorm": {remote: iceStorm, durable: true},
	} {
		t.Run(name, func(t *testing.T) {
			withDurableTopic(t, func(t *testing.T, run *durableRun) {
				topic := "a"
				if !test.durable {
					topic = "ordinary"
					run.g.create(topic)
				}
				if _, err := run.g.Commit(fsm.Link{From: topic, Remote: test.remote}); err != nil {
					t.Fatal(err)
				}
				if got := run.Topic(topic).MayReachWorkers(); got != test.want {
					t.Errorf("got %t", got)
				}
			})
		})
	}
}

func TestBatchThatIsSetAsideIsLoggedOnceWithItsFirstCauses(t *testing.T) {
	withRetry(t, func(t *testing.T, run *durableRun) {
		var log strings.Builder
		group := run.useGroup()
		group.log = hclog.New(&hclog.LoggerOptions{Output: &log})
		run.acknowledged("a", 0, 20)
		var refused []Refusal
		for i, ev := range group.Take(nil, 20, 1<<20) {
			refused = append(refused, Refusal{ev, fmt.Errorf("e%d", i/2)})
		}
		if err := group.TrySetAside(refused); err != nil {
			t.Fatal(err)
		}

		const want = `events=20 error="e0; e1; e2; e3; e4; e5; e6; e7; and others"`
		if got := log.String(); strings.Count(got, "is set aside") != 1 || !strings.Contains(got, want) {
			t.Errorf("the log is %s", got)
		}
	})
}

func TestOnlyTheNamedEventsInFlightAreSetAside(t *testing.T) {
	withRetry(t, func(t *testing.T, run *durableRun) {
		group := run.useGroup()
		run.acknowledged("a", 0, 4)
		taken := group.Take(nil, 4, 1<<20)
		group.DoneWith(taken[0])
		cause := errors.New("no")
		if err := group.TrySetAside([]Refusal{{taken[3], cause}, {numberedEvent(9, 1), cause}, {taken[2], cause}}); err != nil {
			t.Fatal(err)
		}
		lines, err := os.ReadFile(run.FailedDir().Files()[0].Path)
		if err != nil || string(lines) != "{}\n{}\n" {
			t.Errorf("the file has %q: %v", lines, err)
		}
		if c := group.currentCounts(); c.Dropped[Refused] != 2 || c.Queued != 1 || group.queue.indexOfSent(taken[1]) != 0 {
			t.Errorf("the counts are %+v", c)
		}
	})
}

func TestDrainWaitsForAGroupUnlessOnlyItsRepeatsWait(t *testing.T) {
	for name, test := range map[string]struct {
		report GroupReport
		waits  bool
	}{
		"at workers":     {waits: true},
		"one is":         {report: GroupReport{Waiting: 1}, waits: true},
		"both wait":      {report: GroupReport{Waiting: 2}},
		"behind repeats": {report: GroupReport{Waiting: 1, Full: true}},
	} {
		t.Run(name, func(t *testing.T) {
			withDurableTopic(t, func(t *testing.T, run *durableRun) {
				group := run.useGroup()
				group.ReportGroup(func() GroupReport { return test.report })
				run.acknowledged("a", 0, 2)
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				if left := run.Drain(ctx); left != 2 || (ctx.Err() != nil) != test.waits {
					t.Errorf("%d events are left: %v", left, ctx.Err())
				}
			})
		})
	}
}

func TestStatusAdvisesAGroupToSetARetryButNotToShortenIt(t *testing.T) {
	for retry, want := range map[time.Duration]string{0: "--durable --retry 5s", time.Hour: "after --retry 1h, unless nearly all fail"} {
		withDurableTopic(t, func(t *testing.T, run *durableRun) {
			run.g.setPolicy(fsm.Policy{Durable: true, Retry: retry})
			run.useGroup().ReportGroup(func() GroupReport { return GroupReport{Failures: 2, Cause: errors.New("no")} })
			if got := strings.Join(run.Warnings(), "\n"); !strings.HasSuffix(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}

func TestStoreRefusesAnEventThatReachesNoDurableReceiver(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.g.create("linked", "alone")
		run.g.link("linked", "a", 5)
		run.g.Commit(fsm.Subscribe{Topic: "alone", Subscription: topics.Subscription{Identity: topics.Identity{Name: "s"}, Proxy: []byte{1}}})
		for _, test := range []struct {
			topic, cost string
			stored      bool
		}{{"a", "9", true}, {"linked", "5", true}, {"linked", "6", false}, {"alone", "0", false}} {
			var b Burst
			run.Topic(test.topic).StoreVia(event("e", map[string]string{"cost": test.cost}), &b, noSink{})
			if stored, err := b.Accepted(true); stored != test.stored || errors.Is(err, errNoReceiver) == stored {
				t.Errorf("%+v: got %t, %v", test, stored, err)
			}
			b.Flush()
		}
		if offered := run.Total().Offered; offered != 2 {
			t.Errorf("the receivers got %d events", offered)
		}
		if refused := run.Topic("a").hub.budget.health.allRefusals.Load(); refused != 2 {
			t.Errorf("%d refusals are counted, want 2", refused)
		}
	})
}

func TestStoreReportsAnEventThatIsTooLargeForAnOrdinaryReceiver(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.g.create("ordinary")
		run.g.subscribe("ordinary", "small")
		run.g.link("a", "ordinary", 0)
		var b Burst
		a := run.Topic("a")
		a.StoreVia(numberedEvent(0, 1000), &b, noSink{})
		_, err := b.Accepted(true)
		refused := a.hub.budget.health.allRefusals.Load()
		if !errors.Is(err, ErrTooLarge) || refused != 1 || run.Total().Offered != 0 {
			t.Errorf("got %v, with %d refusals and %d events offered", err, refused, run.Total().Offered)
		}
	})
}

package delivery

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/finding"
	"floe/fsm"
	"floe/topics"
	"floe/transport/delivery/internal/spool/crashfs"
)

// onewaySize is the size of the events in these tests. The spool of withDurableTopic has room for about 500.
const onewaySize = 2000

// fillShare publishes on a topic until it refuses an event, and returns the number of events. The keys in healthy take them.
func (d *durableRun) fillShare(topic string, healthy ...string) (n int) {
	d.t.Helper()
	for ; d.Topic(topic).PublishAndConfirm(d.t.Context(), numberedEvent(n, onewaySize)) == nil; n++ {
		for _, key := range healthy {
			d.expect(key, n, n+1)
		}
	}
	return n
}

// sendOneway publishes oneway events on the topic "a", and checks that the keys in healthy get each.
func (d *durableRun) sendOneway(from, to int, healthy ...string) {
	d.t.Helper()
	for n := from; n < to; n++ {
		d.Topic("a").Publish(numberedEvent(n, onewaySize).MarkOneway(), nil)
		time.Sleep(10 * time.Millisecond)
		for _, key := range healthy {
			d.expect(key, n, n+1)
		}
	}
}

func (d *durableRun) lossReports() (texts []string) {
	for _, f := range d.Findings() {
		if f.Code == finding.EventsLost {
			texts = append(texts, f.Text)
		}
	}
	return texts
}

func TestOnewayEventsPassAFullShareOnEveryPath(t *testing.T) {
	for name, publish := range map[string]func(*durableRun, *Event){
		"published":    func(d *durableRun, ev *Event) { d.Topic("a").Publish(ev.MarkOneway(), new(Burst)) },
		"linked topic": func(d *durableRun, ev *Event) { d.Topic("ordinary").Publish(ev.MarkOneway(), nil) },
		"RMR message":  func(d *durableRun, ev *Event) { _ = d.DeliverMessage("a", ev) },
		"to one": func(d *durableRun, ev *Event) {
			for _, name := range []string{"s", "healthy"} {
				d.Topic("a").PublishTo(topics.Identity{Name: name}, ev.MarkOneway(), nil)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			withDurableTopic(t, func(t *testing.T, run *durableRun) {
				run.g.create("ordinary")
				run.g.link("ordinary", "a", 0)
				run.g.subscribe("a", "healthy")
				stored := run.fillShare("a", "a/healthy")

				for n := range 1000 { // twice the spool
					publish(run, numberedEvent(n, onewaySize))
					time.Sleep(10 * time.Millisecond)
					run.expect("a/healthy", n, n+1)
				}

				lost := run.lossReports()
				if len(lost) != 1 || !strings.HasPrefix(lost[0], `subscriber "s" of topic "a" missed 1000 events`) ||
					!strings.HasSuffix(lost[0], "this receiver's backlog holds the space") {
					t.Errorf("losses = %q", lost)
				}
				run.wantStatus(fmt.Sprintf(`subscriber "s" of topic "a" holds %d events`, stored), "")
				if dropped := run.Stats().Total.Dropped[QueueFull]; dropped != 1000 {
					t.Errorf("%d drops are counted", dropped)
				}
				if err := run.Topic("a").PublishAndConfirm(t.Context(), numberedEvent(0, onewaySize)); !errors.Is(err, ErrNotAccepted) {
					t.Errorf("a publisher that can be told got %v", err)
				}
				run.expect("a/healthy", 0, 0)
				run.expect("a/s", 0, stored)
			})
		})
	}
}

func TestLinkedTopicWithRoomStoresOnewayEventsBesideAFullShare(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.fillShare("a")
		run.g.create("b")
		run.g.Commit(fsm.SetPolicy{Policy: fsm.Policy{Pattern: "b", Durable: true}})
		run.g.subscribe("b", "absent")
		run.g.link("a", "b", 0)

		run.sendOneway(0, 10)
		time.Sleep(time.Second)
		run.cutPower()
		run.expect("b/absent", 0, 10)
	})
}

func TestReportOfMissedEventsOutlastsTheFullShare(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		stored := run.fillShare("a")
		run.sendOneway(0, 3)
		run.expect("a/s", 0, stored)

		time.Sleep(2 * refusalShown)
		run.wantStatus("this receiver's backlog holds the space", "")
		run.sendOneway(3, 6, "a/s")
		time.Sleep(lossShown - refusalShown)
		run.wantStatus("", "")
	})
}

func TestCopiesKeepTheirOrderThroughAPowerCut(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.g.subscribe("a", "late")
		stored := run.fillShare("a", "a/late")
		run.sendOneway(0, 10)
		run.expect("a/s", 0, stored)
		time.Sleep(time.Second)
		run.sendOneway(10, 20, "a/s")

		run.cutPower()
		run.expect("a/late", 0, 20)
	})
}

func TestReceiverWithAnOlderBacklogStillGetsCopies(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.store(0, 560)
		run.g.subscribe("a", "slow")
		behind := run.fillShare("a")

		run.sendOneway(behind, behind+5)
		run.cutPower()
		run.sendOneway(behind+5, behind+10)
		run.expect("a/slow", 0, behind+10)
	})
}

func TestAbsentReceiversDivideOneShareOfCopies(t *testing.T) {
	for name, disturb := range map[string]func(*durableRun, *Receiver){
		"waiting":   func(*durableRun, *Receiver) {},
		"restarted": func(d *durableRun, _ *Receiver) { d.cutPower() },
		"in flight": func(_ *durableRun, r *Receiver) { r.Take(nil, 1000, 1<<20) },
		"returned":  func(_ *durableRun, r *Receiver) { r.Return(r.Take(nil, 1000, 1<<20)) },
	} {
		t.Run(name, func(t *testing.T) {
			withDurableTopic(t, func(t *testing.T, run *durableRun) {
				run.g.create("b")
				run.g.subscribe("b", "s")
				run.g.Commit(fsm.SetPolicy{Policy: fsm.Policy{Pattern: "b", Durable: true}})
				run.fillShare("a")
				const absent = 4
				for i := range absent {
					run.g.subscribe("a", fmt.Sprint(i))
				}

				for range 5 {
					run.sendOneway(0, 30)
					for i := range absent {
						r, _ := run.opener.receivers.Load(fmt.Sprint("a/", i))
						disturb(run, r.(*Receiver))
					}
				}

				// The reserve has room for 100 events. A share is a third of what is left.
				if stored := run.fillShare("b"); stored < 20 {
					t.Errorf("another topic stored only %d events", stored)
				}
				if kept := run.Topic("a").current().subscriber(topics.Identity{Name: "0"}).currentCounts().Queued; kept < 5 {
					t.Errorf("a further absent subscriber has only %d events", kept)
				}
			})
		})
	}
}

func TestAbsentReceiversOfManyTopicsDivideOneShareOfCopies(t *testing.T) {
	storedElsewhere := func(sendsOneway bool) (stored int) {
		withDurableTopic(t, func(t *testing.T, run *durableRun) {
			const size = 200
			names := []string{"a", "t1", "t2", "t3", "t4", "t5"}
			for _, name := range append(names[1:], "other") {
				run.g.create(name)
				run.g.subscribe(name, "s")
				run.g.Commit(fsm.SetPolicy{Policy: fsm.Policy{Pattern: name, Durable: true}})
			}
			for refused := 0; refused < len(names); {
				refused = 0
				for _, name := range names {
					if run.Topic(name).PublishAndConfirm(t.Context(), numberedEvent(0, onewaySize)) != nil {
						refused++
					}
				}
			}

			for _, name := range names {
				run.g.subscribe(name, "later")
			}
			for n := 0; sendsOneway && n < 300; n++ {
				for _, name := range names {
					run.Topic(name).Publish(numberedEvent(n, size).MarkOneway(), nil)
				}
				time.Sleep(100 * time.Millisecond)
			}
			stored = run.fillShare("other")
		})
		return stored
	}

	if with, without := storedElsewhere(true), storedElsewhere(false); with < without*2/3 || without < 10 {
		t.Errorf("another topic stored %d events beside the copies, and %d without them", with, without)
	}
}

func TestReceiverWithoutABacklogGetsAnEventThatExceedsItsPart(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.fillShare("a")
		for i := range 5 {
			run.g.subscribe("a", fmt.Sprint(i))
		}

		for n := range 3 {
			run.Topic("a").Publish(numberedEvent(n, 10*onewaySize).MarkOneway(), nil)
			time.Sleep(time.Second)
			run.expect("a/0", n, n+1)
		}
		run.expect("a/1", 0, 1)
	})
}

func TestOnewayEventsReachOrdinaryTopicsWhileTheDiskFails(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.g.create("ordinary")
		run.g.link("a", "ordinary", 0)
		run.g.subscribe("ordinary", "o")
		run.g.subscribe("a", "second")
		run.acknowledged("a", 0, 1) // or the listing of the new subscriber could be the first to meet the failure
		run.expect("ordinary/o", 0, 1)
		time.Sleep(time.Second)

		run.disk.On(crashfs.Sync, func(string) error { return errors.New("broken") })
		if err := run.Topic("a").PublishAndConfirm(t.Context(), numberedEvent(0, 10)); !errors.Is(err, ErrNotSynced) {
			t.Fatal(err)
		}
		run.expect("ordinary/o", 0, 1)

		run.sendOneway(0, 5, "ordinary/o")
		lost := run.lossReports()
		if len(lost) != 2 || !strings.Contains(lost[0], "missed 5 events") || !strings.Contains(lost[0], "broken") {
			t.Errorf("losses = %q", lost)
		}
	})
}

func TestOnewayEventThatIsTooLargeForOneReceiverReachesTheOthers(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.g.subscribe("a", "small")
		run.sendOneway(0, 3, "a/s")

		run.expect("a/small", 0, 0)
		if dropped := run.Stats().Total.Dropped[TooLarge]; dropped != 3 {
			t.Errorf("%d drops are counted", dropped)
		}
	})
}

func TestTraceShowsWhoMissedAOnewayEvent(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.g.subscribe("a", "healthy")
		stored := run.fillShare("a", "a/healthy")
		trace := run.Topic("a").Trace(1)
		defer trace.End()

		run.sendOneway(0, 1, "a/healthy")
		want := []string{"-1 a/healthy delivered, 0 before", fmt.Sprintf("-1 a/s dropped, %d before, 1 queue_full", stored)}
		if got := slices.Sorted(slices.Values(nextRecord(t, trace).text())); !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestMissedEventsAreReportedAfterARestart(t *testing.T) {
	var before losses
	before.report(hclog.NewNullLogger(), loss{kind: lostUnstored, from: party{kind: "subscriber", topic: "a", name: "s"}, events: 3})
	current, former := filepath.Join(t.TempDir(), lossesFile), filepath.Join(t.TempDir(), lossesFile)
	asV016 := fmt.Appendf(nil, `[{"Kind":1,"Party":"subscriber","Topic":"a","Name":"s","Events":3,"At":%q,"Unstored":true}]`,
		time.Now().Format(time.RFC3339))
	if err := errors.Join(before.save(current), os.WriteFile(former, asV016, 0o600)); err != nil {
		t.Fatal(err)
	}

	for _, path := range []string{current, former} {
		var after losses
		if err := after.load(path); err != nil {
			t.Fatal(err)
		}
		if got := after.describe("n1"); len(got) != 1 || !strings.Contains(got[0].Text, "missed 3 events") {
			t.Errorf("after a restart, the status has %q", got.Problems())
		}
	}
}

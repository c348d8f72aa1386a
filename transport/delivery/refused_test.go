package delivery

import (
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/transport/delivery/internal/spool/crashfs"
)

// serve lets the subscriber answer for some seconds, and returns the events that it has accepted.
func (d *durableRun) serve(seconds int, throws func(number int) bool) (accepted []int) {
	r := d.subscriber()
	for range seconds * 20 {
		for _, ev := range r.Take(nil, 100, 1<<20) {
			if throws(modelNumber(ev)) {
				r.Reject(thrown, ev)
				continue
			}
			accepted = append(accepted, modelNumber(ev))
			r.DoneWith(ev)
		}
		time.Sleep(50 * time.Millisecond)
	}
	return accepted
}

func always(int) bool { return true }

// failedNumbers returns the events in the subscriber's file.
func (d *durableRun) failedNumbers() (numbers []int) {
	text, _ := os.ReadFile(d.budget.failed.Path("a", "s"))
	for _, line := range strings.Fields(string(text)) {
		n, _ := strconv.Atoi(line)
		numbers = append(numbers, n)
	}
	return numbers
}

func (d *durableRun) redeliverNumbers(numbers []int) {
	d.t.Helper()
	for _, n := range numbers {
		err := d.Topic("a").Redeliver(d.t.Context(), Recipient{Identity: topics.Identity{Name: "s"}}, numberedEvent(n, 1000))
		if err != nil {
			d.t.Fatal(err)
		}
	}
}

func TestExceptionSetsAnEventAsideWhileLaterOnesGoOn(t *testing.T) {
	withRecording(t, func(t *testing.T, run *durableRun) {
		run.store(0, 10)
		r := run.subscriber()
		virtual.Wait()
		r.Reject(thrown, r.Take(nil, 2, 1<<20)...)
		for _, ev := range r.Take(nil, 3, 1<<20) { // before the write
			r.DoneWith(ev)
		}

		accepted := run.serve(1, func(n int) bool { return n == 7 })
		if got := run.failedNumbers(); !slices.Equal(got, []int{0, 1, 7}) || !slices.Equal(accepted, []int{5, 6, 8, 9}) {
			t.Errorf("set aside %v, accepted %v", got, accepted)
		}
		if c := run.Total(); c.Delivered != 7 || c.Dropped[Refused] != 3 || c.Queued != 0 {
			t.Errorf("counts = %+v", c)
		}
		if problems := run.Problems(); len(problems) != 1 || !strings.Contains(problems[0], "(3 events)") {
			t.Errorf("problems = %q", problems)
		}
	})
}

func TestRefusedEventStaysInTheBacklogUntilItIsWritten(t *testing.T) {
	withRecording(t, func(t *testing.T, run *durableRun) {
		run.store(0, 3)
		virtual.Wait()
		run.subscriber().Reject(thrown, run.takeAll()...)
		run.crash()
		run.cutPower()
		run.expect("a/s", 0, 3)
	})
}

func TestExceptionSetsAConfirmedEventAsideAfterThePolicyHasEnded(t *testing.T) {
	withRecording(t, func(t *testing.T, run *durableRun) {
		run.store(0, 3)
		run.g.dropPolicy()
		time.Sleep(2 * policyCheck)
		run.serve(2, always)
		if got := run.failedNumbers(); !slices.Equal(got, []int{0, 1, 2}) {
			t.Errorf("set aside %v", got)
		}
	})
}

func TestRefusedEventIsRepeatedIfItsFileCannotBeWritten(t *testing.T) {
	withRecording(t, func(t *testing.T, run *durableRun) {
		run.g.setPolicy(fsm.Policy{Durable: true, Keep: time.Minute})
		path := run.budget.failed.Path("a", "s")
		if err := os.MkdirAll(path, 0o700); err != nil {
			t.Fatal(err)
		}
		run.store(0, 3)
		run.serve(180, always)
		run.wantStatus("cannot be set aside", "")
		run.wantStatus("; repair the receiver or the spool", "")

		os.Remove(path)
		run.serve(10, always)
		if got := run.failedNumbers(); !slices.Equal(got, []int{0, 1, 2}) {
			t.Errorf("set aside %v", got)
		}
	})
}

func TestStatusKeepsItsRemedyBetweenARefusalAndItsFailedWrite(t *testing.T) {
	withRecording(t, func(t *testing.T, run *durableRun) {
		if err := os.MkdirAll(run.budget.failed.Path("a", "s"), 0o700); err != nil {
			t.Fatal(err)
		}
		run.store(0, 3)
		run.serve(60, always)

		r := run.subscriber()
		for refusals := 0; refusals < 3; time.Sleep(time.Second) {
			if taken := r.Take(nil, 3, 1<<20); len(taken) > 0 {
				r.Reject(thrown, taken...)
				refusals++
			}
			run.wantStatus("; repair the receiver or the spool", "")
		}
	})
}

func TestSubscriberWhoseEventCannotBeSetAsideIsAbsentOnlyIfItIsUnreachable(t *testing.T) {
	withRecording(t, func(t *testing.T, run *durableRun) {
		if err := os.WriteFile(run.budget.config.SpoolDir+"/failed", nil, 0o600); err != nil {
			t.Fatal(err)
		}
		run.store(0, 1)
		r := run.subscriber()
		virtual.Wait()
		r.Reject(thrown, run.takeAll()...)
		time.Sleep(run.config.ReapEvery)
		virtual.Wait()
		run.wantStatus("the spool is failing", "; repair the receiver or the spool")

		time.Sleep(time.Second)
		r.Fail(crashed)
		run.wantStatus("the spool is failing", "is absent or hangs")
	})
}

// fillSpareRoom lets the subscriber throw on as many events as the spool holds, and returns those that are set aside.
func (d *durableRun) fillSpareRoom() []int {
	d.t.Helper()
	for n := 0; n < 4000; n += 500 {
		d.store(n, n+500)
		d.serve(2, always)
	}
	kept := d.failedNumbers()
	if want := recordingSpool / 4 / 1001; len(kept) != want {
		d.t.Fatalf("%d events are set aside, want %d", len(kept), want)
	}
	return kept
}

func TestExceptionsBeyondSpareRoomAreDroppedAndHoldUpNothing(t *testing.T) {
	withRecording(t, func(t *testing.T, run *durableRun) {
		kept := run.fillSpareRoom()
		run.wantStatus("refused and so lost "+eventCount(4000-len(kept)), "")

		run.store(0, 1000)
		if good := run.serve(3, func(n int) bool { return n%2 == 0 }); len(good) != 500 {
			t.Errorf("%d good events arrived", len(good))
		}
	})
}

func TestReplayedEventIsNeverDroppedForLackOfSpareRoom(t *testing.T) {
	for name, between := range map[string]func(*durableRun){
		"at once": func(*durableRun) {},
		"restart": func(d *durableRun) {
			time.Sleep(time.Second)
			d.crash()
			d.startRecording(d.budget.config.SpoolDir)
		},
		"hand-over": func(d *durableRun) {
			d.Pause()
			parcels := d.release(300)
			d.crash()
			d.disk = crashfs.New()
			d.startRecording(d.budget.config.SpoolDir)
			if _, err := d.Adopt(d.t.Context(), parcels); err != nil {
				d.t.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			withRecording(t, func(t *testing.T, run *durableRun) {
				kept := run.fillSpareRoom()
				run.redeliverNumbers(kept[:300])
				between(run)
				time.Sleep(time.Second)
				run.store(5000, 5010)

				run.serve(2, always)
				if got := run.failedNumbers()[len(kept):]; !slices.Equal(got, kept[:300]) {
					t.Errorf("set aside %d events again: %v", len(got), got)
				}
			})
		})
	}
}

func TestReplayedEventsBeyondHalfOfTheSpoolStayInTheBacklog(t *testing.T) {
	withRecording(t, func(t *testing.T, run *durableRun) {
		run.store(0, 2500)
		run.prune("s")
		run.g.subscribe("a", "s")
		run.replay(run.onlyOrphan(2500))

		run.serve(60, always)
		run.wantStatus("make room with floe failed discard", "")
		setAside := run.failedNumbers()
		all := append(run.serve(20, func(int) bool { return false }), setAside...)
		slices.Sort(all)
		if len(setAside) == 2500 || len(slices.Compact(all)) != 2500 || len(all) != 2500 {
			t.Errorf("%d events were set aside, and %d are accounted for", len(setAside), len(all))
		}
	})
}

func TestSubscriberThatThrowsFasterThanTheDiskWaits(t *testing.T) {
	withRecording(t, func(t *testing.T, run *durableRun) {
		var b Burst
		for n := range 2 * maxRefused {
			run.Topic("a").Publish(numberedEvent(n, 4), &b)
		}
		b.Flush()
		time.Sleep(time.Second)

		r, taken := run.subscriber(), 0
		for range 3 * maxRefused {
			events := r.Take(nil, 1, 1<<20)
			r.Reject(thrown, events...)
			taken += len(events)
			virtual.Wait()
		}
		if taken != maxRefused || !r.Rest() {
			t.Errorf("it took %d events", taken)
		}
		run.serve(5, always)
		if got := run.failedNumbers(); len(got) != 2*maxRefused {
			t.Errorf("%d events are set aside", len(got))
		}
	})
}

package delivery

import (
	"errors"
	"testing"
	"time"

	"floe/fsm"
)

func (d *durableRun) startWithoutSpool() {
	d.disk = d.disk.Crash(nil)
	d.syncedRun = startOn(d.t, d.g, BudgetConfig{SpoolDir: "spool"}, d.disk)
}

func TestStoredEventsStayDurableWhileTheSpoolIsOff(t *testing.T) {
	for _, stopsCleanly := range []bool{false, true} {
		withDurableTopic(t, func(t *testing.T, run *durableRun) {
			run.acknowledged("a", 0, 10)
			run.startWithoutSpool()
			if err := run.Topic("a").PublishAndConfirm(t.Context(), numberedEvent(10, 10)); !errors.Is(err, ErrNotAccepted) {
				t.Errorf("a publish without a spool: %v", err)
			}

			run.take("a/s", 3)
			eventually(t, "events are in flight", func() bool { return len(run.subscriber().Take(nil, 4, 1<<20)) > 0 })
			time.Sleep(2 * time.Second)
			if stopsCleanly {
				run.Suspend()
				run.Save(t.Context())
			}

			run.cutPower()
			run.expect("a/s", 3, 10)
		})
	}
}

func TestOrdinaryEventsFollowAStoredDurableBacklogWhileTheSpoolIsOff(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.acknowledged("a", 0, 3)
		run.g.Commit(fsm.DropPolicy{Pattern: "a"})
		run.startWithoutSpool()

		owner := run.subscriber().identify()
		parcel := Parcel{
			Cluster: owner.Cluster, Topic: owner.Topic, Events: []*Event{numberedEvent(3, 10)},
			Shares: []Share{{Serial: owner.Serial, Label: owner.Label, To: 1}},
		}
		if _, err := run.Adopt(t.Context(), []Parcel{parcel}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * policyCheck)
		run.expect("a/s", 0, 4)

		time.Sleep(2 * policyCheck)
		run.acknowledged("a", 4, 5)
		run.expect("a/s", 4, 5)
	})
}

func TestAnEndedPolicyRefusesNothingWhileTheSpoolIsOff(t *testing.T) {
	for _, crashes := range []bool{false, true} {
		withDurableTopic(t, func(t *testing.T, run *durableRun) {
			run.acknowledged("a", 0, 3)
			run.g.Commit(fsm.DropPolicy{Pattern: "a"})
			run.startWithoutSpool()
			run.acknowledged("a", 3, 6)
			time.Sleep(2 * policyCheck)

			if crashes {
				run.cutPower()
				run.expect("a/s", 0, 3)
				return
			}

			run.take("a/s", 3)
			time.Sleep(2 * policyCheck)
			run.expect("a/s", 3, 6)
		})
	}
}

func TestAPolicyThatReturnsWhileTheSpoolIsOffHoldsNoEventBack(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.acknowledged("a", 0, 3)
		run.g.Commit(fsm.DropPolicy{Pattern: "a"})
		run.startWithoutSpool()
		run.acknowledged("a", 3, 6)
		run.g.Commit(fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Durable: true}})
		run.sweep()

		run.take("a/s", 3)
		time.Sleep(2 * policyCheck)
		run.expect("a/s", 3, 6)
	})
}

func TestDeletedFailedEventsDoNotCountWhileTheSpoolIsOff(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.acknowledged("a", 0, 3)
		run.disk = run.disk.Crash(nil)
		run.syncedRun = startOn(t, run.g, BudgetConfig{SpoolDir: t.TempDir()}, run.disk)
		files := run.FailedDir()
		if err := files.Append(files.Named("a.jsonl"), []byte("{}\n")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second)
		run.take("a/s", 3)
		time.Sleep(modelSettleTime)

		if n, err := run.GiveFailed(func(string, []byte) error { return nil }); n != 1 || err != nil {
			t.Fatalf("GiveFailed() = %d, %v", n, err)
		}
		time.Sleep(2 * time.Second)
		if used := run.Hub.budget.Stats().Spool; used != 0 {
			t.Errorf("the spool uses %d bytes", used)
		}
	})
}

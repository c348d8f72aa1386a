package delivery

import (
	"errors"
	"syscall"
	"testing"
	"time"

	"floe/fsm"
	"floe/topics"
	"floe/transport/delivery/internal/spool/crashfs"
	"floe/transport/internal/diskfault"
)

func TestRefusalIsMarkedOnlyIfTheDiskHasCausedIt(t *testing.T) {
	fillShare := func(run *durableRun) {
		for n := 0; run.Topic("a").PublishAndConfirm(run.t.Context(), numberedEvent(n, 10_000)) == nil; n++ {
		}
	}
	for name, c := range map[string]struct {
		prepare func(*durableRun)
		marked  bool
	}{
		"a full disk": {marked: true, prepare: func(run *durableRun) { run.disk.Resize(1) }},
		"a full disk under a backlog": {marked: true, prepare: func(run *durableRun) {
			fillShare(run)
			run.disk.Resize(1 << 20)
		}},
		"a failing disk": {marked: true, prepare: func(run *durableRun) {
			run.disk.On(crashfs.Write, func(string) error { return syscall.EIO })
			fillShare(run)
		}},
		"a full share": {prepare: fillShare},
		"a full share of a small disk": {prepare: func(run *durableRun) {
			run.disk.Resize(1 << 20)
			time.Sleep(2 * time.Second)
			fillShare(run)
		}},
		"an event over --spool-bytes": {prepare: func(run *durableRun) {
			run.syncedRun = startOn(run.t, run.g, BudgetConfig{SpoolDir: "spool", SpoolBytes: 16 << 10}, crashfs.New())
		}},
		"no spool": {prepare: func(run *durableRun) {
			run.syncedRun = startOn(run.t, run.g, BudgetConfig{}, crashfs.New())
		}},
	} {
		t.Run(name, func(t *testing.T) {
			withDurableTopic(t, func(t *testing.T, run *durableRun) {
				run.acknowledged("a", 0, 1)
				c.prepare(run)
				time.Sleep(2 * time.Second) // the free space is measured again
				a, ev := run.Topic("a"), numberedEvent(0, 20_000)
				published := a.PublishAndConfirm(t.Context(), ev)
				replayed := a.Redeliver(t.Context(), Recipient{Identity: topics.Identity{Name: "s"}}, ev)
				for _, err := range []error{published, replayed} {
					if !errors.Is(err, ErrNotAccepted) || diskfault.Is(err) != c.marked {
						t.Errorf("got %v, marked %v", err, diskfault.Is(err))
					}
				}
			})
		})
	}
}

func TestEmptySpoolFollowsItsDisk(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		for _, step := range []struct {
			disk, limit int64
			problem     string
		}{
			{disk: 1, problem: "the spool's disk is full"},
			{disk: 1 << 20, limit: 1 << 19},
			{disk: 1, problem: "the spool's disk is full"},
		} {
			run.disk.Resize(step.disk)
			time.Sleep(6 * time.Second)
			run.wantStatus(step.problem, "")
			if used, limit := run.budget.store.Spool(); used != 0 || limit != step.limit {
				t.Errorf("on a disk of %d bytes, the spool has %d of %d, want 0 of %d", step.disk, used, limit, step.limit)
			}
		}

		run.g.Commit(fsm.DropPolicy{Pattern: run.g.View().Policies[0].Pattern})
		run.wantStatus("", "")
	})
}

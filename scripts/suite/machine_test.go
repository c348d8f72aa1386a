package main

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	"floe/scripts/floetest/needs"
	"floe/scripts/floetest/virtual"
	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
)

func TestWatchMachineCoversTheRun(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), historyFile)
		log, err := history.Create(path, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		defer log.Close()
		ctx, cancel := context.WithTimeout(t.Context(), 3500*time.Millisecond)
		defer cancel()
		watchMachine(ctx, log)
		_, notes, err := history.Read(path)
		if got := check.MeasureMachine(notes).Measured; err != nil || got != 3*time.Second {
			t.Errorf("measured %s with error %v, want 3s", got, err)
		}
	})
}

func TestOwnProcessorTimeIsNotCountedAsOthers(t *testing.T) {
	needs.Linux(t, "the counters in /proc")
	before := readTicks()
	after := before
	for range 100_000 { // reading the counters uses the time that they must show
		if after = readTicks(); after.own > before.own && after.busy > before.busy {
			break
		}
	}
	if after.own <= before.own || after.busy <= before.busy || after.total < after.busy {
		t.Errorf("the counters went from %+v to %+v, want all to rise", before, after)
	}
	if got := (processorTicks{total: 300, busy: 250, own: 150}).othersSince(processorTicks{100, 100, 100}); got != .5 {
		t.Errorf("share of others = %v, want 0.5", got)
	}
}

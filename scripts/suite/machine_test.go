package main

import (
	"context"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
)

func TestWatchMachineCoversTheRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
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

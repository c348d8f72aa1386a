package main

import (
	"context"
	"errors"
	"testing"
)

func TestWatcherCountsNoRepeatAndCompletesWithTheLastValues(t *testing.T) {
	w := newWatcher(2)
	w.expect(3, 2)

	w.receive(newValue(0, 1))
	w.receive(newValue(0, 3))
	w.receive(newValue(0, 3))
	w.receive(newValue(1, 2))

	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	if _, _, err := w.await(cancelled); !errors.Is(err, context.Canceled) {
		t.Fatalf("with a last value missing, err = %v, want context.Canceled", err)
	}

	w.receive(newValue(1, 3))
	if end, updates, err := w.await(t.Context()); end.IsZero() || updates != 4 || err != nil {
		t.Errorf("await = %v, %d, %v; want a time and 4 updates", end, updates, err)
	}
}

func TestWatcherFailsIfAKeyGoesBack(t *testing.T) {
	w := newWatcher(1)
	w.expect(2, 1)

	w.receive(newValue(0, 2))
	w.receive(newValue(0, 1))

	if _, _, err := w.await(t.Context()); err == nil {
		t.Error("await accepted an older value after the last")
	}
}

package server

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"floe/cluster/finding"
	"floe/scripts/floetest/virtual"
)

func TestHungSourceKeepsItsFindingsAndHidesNoOthers(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		var calls, delay atomic.Int64
		var spoolIsFull atomic.Bool
		var sources statusSources
		sources.add("a disk", finding.EventsStranded, func() []string {
			calls.Add(1)
			time.Sleep(time.Duration(delay.Load()))
			return []string{"stranded"}
		})
		sources.add("the spool", finding.Spool, func() []string {
			if spoolIsFull.Load() {
				return []string{"full"}
			}
			return nil
		})
		expect := func(when string, wait time.Duration, want ...finding.Code) {
			t.Helper()
			began := time.Now()
			var got []finding.Code
			for _, f := range sources.read() {
				got = append(got, f.Code)
			}
			if !slices.Equal(got, want) || time.Since(began) != wait {
				t.Errorf("%s: got %q after %v, want %q after %v", when, got, time.Since(began), want, wait)
			}
		}

		delay.Store(int64(sourceTime / 2))
		expect("slow", sourceTime/2, finding.EventsStranded)
		delay.Store(int64(time.Hour))
		expect("hung", sourceTime, finding.EventsStranded, finding.StatusHangs)
		spoolIsFull.Store(true)
		expect("still hung", 0, finding.EventsStranded, finding.StatusHangs, finding.Spool)
		if calls.Load() != 2 {
			t.Errorf("%d calls, want none while the second hangs", calls.Load())
		}
		delay.Store(0)
		time.Sleep(time.Hour)
		expect("repaired", 0, finding.EventsStranded, finding.Spool)
	})
}

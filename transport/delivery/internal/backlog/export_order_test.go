package backlog

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
	"floe/transport/delivery/internal/spool/crashfs"
)

func TestExportSkipsNothingForACursorBehindOneWithMoreParts(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := openDurable(t, crashfs.New(), 2, Config{})
		g.mustStore(0, 10, 8)
		time.Sleep(time.Second)
		takeAll := func(r *testReader) (taken []Entry) {
			for len(taken) < 10 {
				taken = append(taken, r.Take(nil, 10, 1<<20)...)
				time.Sleep(time.Second)
			}
			return taken
		}
		behind, ahead := g.readers[0], g.readers[1]
		behind.Return(takeAll(behind))
		taken := takeAll(ahead)
		ahead.Confirm(taken[1:9])
		ahead.Return([]Entry{taken[9], taken[0]})
		got := g.export(100)
		if ranges(got[0]) != "[ 0-9 ]" || len(got[1]) != 2 {
			t.Errorf("exported %v, want 0 to 9, and the two returned events", got)
		}
	})
}

func TestExportHasEachUnconfirmedEventOfDrawnCursors(t *testing.T) {
	for seed := range uint64(40) {
		virtual.Test(t, func(t *testing.T) {
			const events, readers = 12, 3
			random := rand.New(rand.NewPCG(seed, 0))
			g := openDurable(t, crashfs.New(), readers, Config{})
			g.mustStore(0, events, 8)
			var want [readers][]int
			for i, r := range g.readers {
				var taken, returned []Entry
				for count := random.IntN(events + 1); len(taken) < count; time.Sleep(time.Second) {
					taken = append(taken, r.Take(nil, count-len(taken), 1<<20)...)
				}
				for n := range events {
					if n < len(taken) && random.IntN(2) == 0 {
						r.Confirm(taken[n : n+1])
						continue
					}
					want[i] = append(want[i], n)
					if n < len(taken) {
						returned = append(returned, taken[n])
					}
				}
				random.Shuffle(len(returned), func(a, b int) { returned[a], returned[b] = returned[b], returned[a] })
				r.Return(returned)
			}
			got := g.export(100)
			for i := range want {
				if !slices.Equal(slices.Sorted(slices.Values(got[i])), want[i]) {
					t.Errorf("seed %d, cursor %d: exported %v, want %v", seed, i, got[i], want[i])
				}
			}
		})
	}
}

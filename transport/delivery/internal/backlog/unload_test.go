package backlog

import (
	"bytes"
	"math"
	"slices"
	"testing"

	"floe/scripts/floetest/virtual"
	"floe/transport/delivery/internal/spool/crashfs"
)

func TestPlaceholdersTakeThePlaceOfLoans(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		const events, size = 4, 10_000
		g := openDurable(t, crashfs.New(), 1, Config{})
		r := g.readers[0]
		g.mustStore(0, events, size)
		taken := r.Take(nil, events, math.MaxInt)
		if len(taken) != events {
			t.Fatalf("took %d of %d events", len(taken), events)
		}

		held := slices.Clone(taken)
		for i := range held {
			held[i].Event = r.Unload(taken[i].Event)
		}
		if used := g.Memory(); used == 0 || used >= size {
			t.Errorf("%d bytes are in memory, want only the placeholders", used)
		}
		if again := r.Unload(taken[0].Event); again != taken[0].Event {
			t.Error("an event was unloaded twice")
		}
		if r.EndDurable(math.MinInt64) {
			t.Fatal("the cursor has forgotten where its events are")
		}

		loaded := make([]*Event, events)
		for i, e := range held {
			var err error
			if loaded[i], err = r.Load(e.Event); err != nil {
				t.Fatal(err)
			}
		}
		for i, ev := range loaded {
			if !bytes.Equal(ev.Tail, taken[i].Event.Tail) || ev.Checksum() != held[i].Event.Checksum() {
				t.Errorf("event %d has changed", i)
			}
		}

		r.Return(held)
		if _, err := r.Load(held[0].Event); err == nil {
			t.Error("an event was loaded after its return")
		}
		r.expect(sequence(0, events))
	})
}

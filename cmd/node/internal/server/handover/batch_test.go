package handover

import (
	"slices"
	"testing"
	"time"
)

func TestEventsKeepTheirAgeBetweenDifferentClocks(t *testing.T) {
	for name, giverAhead := range map[string]time.Duration{"behind": -5 * time.Minute, "equal": 0, "ahead": 5 * time.Minute} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				began := time.Now()
				sent := began.Add(giverAhead)
				parcels := sampleBatch()
				parcels[0].Times = []int64{sent.Add(-time.Hour).UnixNano(), sent.UnixNano()}
				data := encode(parcels, sent)

				taker := w.a.service.taker
				for _, p := range []piece{{"x", len(data), 0, data[:5]}, {"x", len(data), 5, data[5:]}} {
					if err := taker.upload(t.Context(), "g", p); err != nil {
						t.Fatal(err)
					}
					pass(10 * time.Second) // a slow transfer adds to the age
				}

				want := []int64{began.Add(-time.Hour).UnixNano(), began.UnixNano()}
				if got := taker.batches["g"].parcels[0].Times; !slices.Equal(got, want) {
					t.Errorf("the times are %v, want %v", got, want)
				}
			})
		})
	}
}

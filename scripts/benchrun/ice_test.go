package main

import (
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
)

func TestIceRowsHaveExpectedTargets(t *testing.T) {
	tests := []struct {
		name string
		want []string
	}{
		{"1 publisher, 1 subscriber, oneway, 64 KiB", []string{"deliveries/s ≥ 1x", "CPU µs/event ≤ 1x", "% lost ≤ 0"}},
		{"link to a second server, 1,000 events/s", []string{"CPU µs/event ≤ 1x", "% lost ≤ 0", "p99 latency, µs ≤ 1x"}},
		{"1 GB for a paused subscriber", []string{"% lost ≤ 0", "memory growth, MB ≤ 402", "share of the usual rate ≥ 0.7"}},
		{"create one topic at a time", nil},
	}
	for _, tt := range tests {
		rows := iceRows(1)
		i := slices.IndexFunc(rows, func(r row) bool { return r.name == tt.name })
		if i < 0 {
			t.Fatalf("%s: no such row", tt.name)
		}
		var got []string
		for _, target := range rows[i].targets {
			got = append(got, target.String())
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestEventSampleCombinesSubscribers(t *testing.T) {
	got := eventSample(publishResult{1000, 1}, []subscriberSummary{
		{count: 1000, seconds: 2, p50: 50e3, p99: 200e3},
		{count: 510, dup: 10, seconds: 1, p50: 90e3, p99: 900e3},
		{count: 1000, seconds: 2.5, p50: 70e3, p99: 300e3},
	}, 25*time.Millisecond)
	want := sample{loss: 100 * 500.0 / 3000, delivered: 1000, cpuEvent: 10, cores: 0.01, p50: 70, p99: 900}
	if d := cmp.Diff(want, got, cmpopts.EquateApprox(1e-9, 0)); d != "" {
		t.Error(d)
	}
}

func TestEventSampleWithoutDeliveriesHasOnlyLoss(t *testing.T) {
	if d := cmp.Diff(sample{loss: 100}, eventSample(publishResult{10, 1}, []subscriberSummary{{}}, time.Second)); d != "" {
		t.Error(d)
	}
	if d := cmp.Diff(sample{loss: 0}, eventSample(publishResult{0, 1}, []subscriberSummary{{}}, time.Second)); d != "" {
		t.Error(d)
	}
}

func TestDeliveryRateCoversWholePublishingTime(t *testing.T) {
	got := eventSample(publishResult{1000, 2}, []subscriberSummary{{count: 10, seconds: 0.001}}, time.Millisecond)
	if got[delivered] != 5 {
		t.Errorf("%v delivered/s, want 5", got[delivered])
	}
}

func TestDrainWaitsForEverySubscriberAndNotForQuiet(t *testing.T) {
	for script, wantErr := range map[string]bool{`read line; [ "$line" = "await 7" ] && echo received; exec cat`: false,
		"read line": true} {
		var subscribers subscriberGroup
		for _, script := range []string{"read line; echo received; exec cat", script} {
			c, err := startChild("sh", "-c", script)
			if err != nil {
				t.Fatal(err)
			}
			defer c.stop()
			subscribers = append(subscribers, c)
		}
		busy, err := startChild("sh", "-c", "while :; do :; done")
		if err != nil {
			t.Fatal(err)
		}
		_, err = load{mode: "batch"}.drain(t.Context(), &fleet{servers: []*server{{pid: busy.cmd.Process.Pid}}},
			subscribers, 7)
		busy.stop()
		if (err != nil) != wantErr {
			t.Errorf("%s: err = %v, want an error: %t", script, err, wantErr)
		}
	}
}

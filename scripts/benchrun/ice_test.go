package main

import (
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
)

func TestIceRowsHaveUniqueNamesAndValidTargets(t *testing.T) {
	seen := map[string]bool{}
	for _, r := range iceRows(1) {
		if seen[r.name] {
			t.Errorf("%s: duplicate row name", r.name)
		}
		seen[r.name] = true
		for _, target := range r.targets {
			if !slices.Contains(r.table.metrics, target.metric) {
				t.Errorf("%s: target %v is not in its table", r.name, target)
			}
			if r.floeOnly && target.ratio {
				t.Errorf("%s: target %v has nothing to compare with", r.name, target)
			}
		}
	}
	for _, want := range []string{
		"1->1 oneway 256 B", "4->4 ordered 4096 B", "link inside batch 16 B", "link to 2nd oneway 256 B 10000/s",
		"1->8 oneway 256 B 1000/s", "create 64 in flight", "start of an empty node",
	} {
		if !seen[want] {
			t.Errorf("%s: no such row", want)
		}
	}
}

func TestIceRowsHaveExpectedTargets(t *testing.T) {
	tests := []struct {
		name string
		want []string
	}{
		{"1->1 oneway 256 B", []string{"delivered/s ≥ 1x", "CPU µs/event ≤ 1x", "loss % ≤ 0"}},
		{"1->1 oneway 65536 B", []string{"delivered/s ≥ 1x", "CPU µs/event ≤ 1x", "loss % ≤ 0"}},
		{"4->4 batch 256 B", []string{"delivered/s ≥ 1x", "CPU µs/event ≤ 1x", "loss % ≤ 0"}},
		{"link to 2nd oneway 256 B 10000/s", []string{"CPU µs/event ≤ 1x", "loss % ≤ 0", "p99 µs ≤ 1x"}},
		{"2 GB of 4096 B, 1 paused and 1 healthy", []string{"loss % ≤ 0", "growth MB ≤ 402", "share of rate ≥ 0.7"}},
		{"create 64 in flight", []string{"creates/s ≥ 2x"}},
		{"idle", []string{"MB ≤ 30"}},
		{"start with 10 000 topics on disk", []string{"MB ≤ 60", "ms to ready ≤ 1000"}},
		{"create alone", nil},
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

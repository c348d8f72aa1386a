package main

import (
	"slices"
	"testing"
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
		{"1->1 oneway 256 B", []string{"delivered/s ≥ 1.5x", "CPU µs/event ≤ 1x", "loss % ≤ 0"}},
		{"1->1 oneway 65536 B", []string{"delivered/s ≥ 1x", "CPU µs/event ≤ 1x", "loss % ≤ 0"}},
		{"4->4 batch 256 B", []string{"delivered/s ≥ 1x", "CPU µs/event ≤ 1x", "loss % ≤ 0"}},
		{"link to 2nd oneway 256 B 10000/s", []string{"CPU µs/event ≤ 1x", "loss % ≤ 0"}},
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

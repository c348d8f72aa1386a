package main

import (
	"errors"
	"strings"
	"testing"
)

// resultOf returns the result of one round, with sample a on the first side and b on the second.
func resultOf(t *table, a, b sample, targets ...target) result {
	return result{row: row{name: "r", table: t, targets: targets}, samples: [2][]sample{{a}, {b}}}
}

func TestTargetReachedComparesValueOrRatio(t *testing.T) {
	r := resultOf(onewayTable, sample{delivered: 120, cpuEvent: 4, loss: 0}, sample{delivered: 100, cpuEvent: 10})
	tests := []struct {
		target target
		want   bool
	}{
		{target{metric: delivered, ratio: true, atLeast: true, limit: 1.2}, true},
		{target{metric: delivered, ratio: true, atLeast: true, limit: 1.3}, false},
		{target{metric: cpuEvent, ratio: true, limit: 0.5}, true},
		{target{metric: cpuEvent, ratio: true, limit: 0.3}, false},
		{target{metric: cpuEvent, limit: 4}, true},
		{target{metric: cpuEvent, limit: 3}, false},
		{target{metric: loss, limit: 0}, true},
		{target{metric: creates, atLeast: true}, false}, // the samples lack this metric
	}
	for _, tt := range tests {
		if got := tt.target.reached(r); got != tt.want {
			t.Errorf("%v: got %v, want %v", tt.target, got, tt.want)
		}
	}
}

func TestCellFormatsMediansAndRatio(t *testing.T) {
	tests := []struct {
		r      result
		metric metric
		want   string
	}{
		{resultOf(onewayTable, sample{delivered: 3000}, sample{delivered: 2000}), delivered, "3,000 : 2,000 = 1.50"},
		{resultOf(onewayTable, sample{loss: 0}, sample{loss: 87.1}), loss, "0 : 87.1"},
		{resultOf(onewayTable, sample{}, sample{}), peak, "-"},
		{resultOf(onewayTable, sample{peak: 12}, sample{}), peak, "12"},
		{result{row: row{table: startTable, floeOnly: true}, samples: [2][]sample{{{replyTime: 31}}}}, replyTime, "31"},
	}
	for _, tt := range tests {
		if got := cell(tt.r, tt.metric); got != tt.want {
			t.Errorf("got %q, want %q", got, tt.want)
		}
	}
}

func TestRemarkReportsClientLimitAndFailure(t *testing.T) {
	r := resultOf(onewayTable, sample{cores: 0.3}, sample{cores: 0.9})
	if got, want := remark(r), "limited by the clients on the first side"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	r.samples[1][0][cores], r.err = 0.5, errors.New("x")
	if got, want := remark(r), "BROKEN; limited by the clients on both sides"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestReportListsMissedTargets(t *testing.T) {
	var stdout strings.Builder
	r := newReport(&bench{saved: &results{}, sides: [2]system{{name: "floe"}, {name: "IceStorm"}}}, &stdout)
	r.add(resultOf(createTable, sample{creates: 300}, sample{creates: 100},
		target{metric: creates, ratio: true, atLeast: true, limit: 2}))
	r.add(resultOf(createTable, sample{}, sample{}, target{metric: creates, limit: 1}))
	r.finish()
	for _, want := range []string{
		"### Creating topics", "| r | 300 : 100 = 3.00 | topics created/s ≥ 2x: reached |", "Targets reached: 1 of 2",
		"- r: topics created/s ≤ 1\n",
	} {
		if strings.Count(stdout.String(), want) != 1 {
			t.Errorf("want %q once in:\n%s", want, stdout.String())
		}
	}
}

package main

import (
	"os"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestFieldsParsesPublisherOutput(t *testing.T) {
	got := fields("published 397322 acked 397320 errors 2 seconds 3.02041")
	want := map[string]float64{"published": 397322, "acked": 397320, "errors": 2, "seconds": 3.02041}
	if d := cmp.Diff(want, got); d != "" {
		t.Error(d)
	}
}

func TestFieldsSkipsWordsWithoutNumber(t *testing.T) {
	got := fields("created 500 odd words errors 0 per_second")
	if d := cmp.Diff(map[string]float64{"created": 500, "errors": 0}, got); d != "" {
		t.Error(d)
	}
	if got := fields(""); len(got) > 0 {
		t.Errorf("fields of an empty line = %v, want none", got)
	}
}

func TestParseSummary(t *testing.T) {
	// The last line of "icepeer subscribe --print summary", for a topic that has the same name as the field "count".
	line := "summary count count 42045 dup 1 gaps 2 inversions 0 foreign 0 p50 985661376 p99 1333788608 max 1369213618 seconds 3.88312"
	got, err := parseSummary(line)
	if err != nil {
		t.Fatal(err)
	}
	want := subscriberSummary{count: 42045, dup: 1, seconds: 3.88312, p50: 985661376, p99: 1333788608}
	if got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	for _, bad := range []string{"", "summary", "summary T", "summary T dup 1", "event T count 3", "summarycount 3 count 3"} {
		if got, err := parseSummary(bad); err == nil {
			t.Errorf("%q: got %+v, want an error", bad, got)
		}
	}
}

func TestCPUTimeGrowsWithWork(t *testing.T) {
	me := []int{os.Getpid()}
	before, err := cpuTime(me)
	if err != nil {
		t.Fatal(err)
	}
	deadline := time.Now().Add(10 * time.Second)
	for after := before; after == before; after, err = cpuTime(me) {
		if err != nil || time.Now().After(deadline) {
			t.Fatalf("CPU time stays at %v: %v", before, err)
		}
	}
	if _, err := cpuTime([]int{1 << 24}); err == nil {
		t.Error("no error for a process that doesn't exist")
	}
}

func TestParseStatus(t *testing.T) {
	status := "Name:\tVmRSS: 1 kB\nVmHWM:\t   12208 kB\nVmRSS:\t    9000 kB\nThreads:\t9\n"
	if got, err := parseStatus(status, "VmRSS"); err != nil || got != 9000 {
		t.Errorf("got %v, %v; want 9000", got, err)
	}
	for _, absent := range []string{"VmSwap", "Threads", "VmHW"} {
		if got, err := parseStatus(status, absent); err == nil {
			t.Errorf("%s: got %v, want an error", absent, got)
		}
	}
}

func TestCPUModel(t *testing.T) {
	if got := cpuModel("processor\t: 0\nmodel\t\t: 17\nmodel name\t: AMD EPYC\n\nmodel name\t: other\n"); got != "AMD EPYC" {
		t.Errorf("cpuModel = %q, want AMD EPYC", got)
	}
	if got := cpuModel(""); got != "unknown" {
		t.Errorf("cpuModel of empty text = %q, want unknown", got)
	}
}

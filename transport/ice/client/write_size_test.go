package client

import (
	"testing"
	"time"
)

func TestOnlyABusyConnectionKeepsLargeWritesAmongMany(t *testing.T) {
	var recent throughput
	for _, step := range []struct {
		at                       time.Duration
		bytes, connections, want int
	}{{0, 0, 1, maxWrite}, {0, 400 << 10, 9000, minWrite}, {0, 64 << 20, 9000, maxWrite}, {time.Minute, 1, 9000, minWrite}} {
		recent.add(int64(step.at), step.bytes)
		if got := recent.writeSize(step.connections); got != step.want {
			t.Errorf("%+v: write size = %d", step, got)
		}
	}
}

func TestThroughputOfASteadyRateStaysLevel(t *testing.T) {
	const rate = 1_000_000
	var recent throughput
	for at := time.Duration(0); at < 12*time.Second; at += 10 * time.Millisecond {
		recent.add(int64(at), rate/100)
		isLevel := recent.bytes > 1.38*rate && recent.bytes < 1.5*rate
		if at > 10*time.Second && !isLevel {
			t.Fatalf("after %v the count is %d", at, recent.bytes)
		}
	}
}

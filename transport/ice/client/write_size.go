package client

import (
	"math"
	"time"
)

// A stalled connection holds its last write in memory, outside the queues' budget. So the connections divide allWrites
// among them. A busy one may instead write 1/busyShare of its recent bytes, so that idle and stalled connections do not
// slow it. The node's throughput limits the sum of those.
const (
	minWrite  = 4 << 10
	maxWrite  = 128 << 10
	allWrites = 8 << 20
	busyShare = 128
)

// throughput counts the recent bytes of a connection. The count halves every second, so it settles at about 1.5 seconds' worth.
// It falls in small steps, because a window that halved at once would keep its line closed for most of each second.
type throughput struct {
	step  int64
	bytes int
}

const stepsPerSecond = 16

func (t *throughput) add(now int64, bytes int) {
	step := now / int64(time.Second/stepsPerSecond)
	if step > t.step {
		t.bytes = int(float64(t.bytes) * math.Exp2(float64(t.step-step)/stepsPerSecond))
	}
	t.step = step
	t.bytes += bytes
}

func (t *throughput) writeSize(connections int) int {
	return min(max(allWrites/max(1, connections), t.bytes/busyShare, minWrite), maxWrite)
}

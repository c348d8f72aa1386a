package client

import "time"

// A stalled connection holds its last write in memory, outside the queues' budget. So the connections divide allWrites
// among them. A busy one may instead write 1/busyShare of its recent bytes, so that idle and stalled connections do not
// slow it. The node's throughput limits the sum of those.
const (
	minWrite  = 4 << 10
	maxWrite  = 128 << 10
	allWrites = 8 << 20
	busyShare = 128
)

// throughput counts the recent bytes of a connection. The count halves every second.
type throughput struct {
	second int64
	bytes  int
}

func (t *throughput) add(now int64, bytes int) {
	second := now / int64(time.Second)
	t.second, t.bytes = second, t.bytes>>max(0, second-t.second)+bytes
}

func (t *throughput) writeSize(connections int) int {
	return min(max(allWrites/max(1, connections), t.bytes/busyShare, minWrite), maxWrite)
}

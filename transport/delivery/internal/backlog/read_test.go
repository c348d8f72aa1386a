package backlog

import (
	"testing"
	"time"
)

func TestReadAheadFollowsTheReadersBatches(t *testing.T) {
	const size = 4 << 10
	for _, batch := range []int{32 << 10, 1 << 20} {
		spooled(t, 4000, size, func(t *testing.T, g *rig, r *testReader) {
			largest, memory := 0, int64(0)
			for range 16 {
				taken := r.Take(nil, 1000, batch)
				largest = max(largest, len(taken)*size)
				g.releaseAll(taken)
				time.Sleep(10 * time.Millisecond)
				memory = max(memory, g.used.Load())
			}
			if largest < batch-size {
				t.Errorf("the largest batch has %d bytes, want %d", largest, batch)
			}
			if limit := int64(max(2*maxRead, 4*batch)); memory > limit {
				t.Errorf("batches of %d bytes need %d bytes of memory, want at most %d", batch, memory, limit)
			}
		})
	}
}

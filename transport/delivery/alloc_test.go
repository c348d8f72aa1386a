//go:build !race

package delivery

import (
	"fmt"
	"testing"
)

// Under the race detector sync.Pool discards at random, so queues would allocate.
func TestPublishAllocatesNothing(t *testing.T) {
	g := newGroup()
	g.create("a")
	for i := range 8 {
		g.subscribe("a", fmt.Sprint(i))
	}
	h := start(t, Config{Group: g, Opener: discard{}})
	topic, ev := h.Topic("a"), event("x", nil)
	topic.Publish(ev, nil)
	if got := testing.AllocsPerRun(100, func() { topic.Publish(ev, nil) }); got != 0 {
		t.Errorf("got %v allocations per event, want 0", got)
	}
}

//go:build !race

package delivery

import (
	"fmt"
	"testing"
)

// The race detector makes sync.Pool discard items at random, hence the build constraint.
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

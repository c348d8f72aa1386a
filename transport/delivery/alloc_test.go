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
	h := start(t, Config{Cluster: g, Opener: discard{}})
	topic, ev := h.Topic("a"), event("x", nil)
	topic.Publish(ev, nil)
	if got := testing.AllocsPerRun(100, func() { topic.Publish(ev, nil) }); got != 0 {
		t.Errorf("got %v allocations per event, want 0", got)
	}
}

func TestEventFromALinkIsReusedOnlyIfItIsBorrowed(t *testing.T) {
	first, later := event("first", nil).Parts(), event("later", nil).Parts()
	kept, err := EventFrom(&first)
	if err != nil {
		t.Fatal(err)
	}
	allocations := testing.AllocsPerRun(100, func() {
		ev, err := BorrowFrom(&later)
		if err != nil {
			t.Fatal(err)
		}
		ev.Release()
	})
	if got := string(kept.Parts().Operation); got != "first" || allocations != 0 {
		t.Errorf("the kept event is %q, and a borrowed one takes %v allocations", got, allocations)
	}
}

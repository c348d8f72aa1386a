package delivery

import (
	"slices"
	"testing"
)

func TestStrictCostCountsWhatIsNoIntegerAsZero(t *testing.T) {
	for strict, want := range map[bool][]string{false: {"1"}, true: {"1", "2.0", "5x", "4294967301"}} {
		g, o := newGroup(), newOpener()
		g.create("a", "b")
		g.link("a", "b", 1)
		g.subscribe("b", "s")
		h := start(t, Config{Cluster: g, Opener: o, StrictCost: strict})
		for _, cost := range []string{"1", "2", "2.0", "5x", "4294967301"} {
			h.Topic("a").Publish(event(cost, map[string]string{"cost": cost}), nil)
		}
		if got := o.got("b/s"); !slices.Equal(got, want) {
			t.Errorf("strict %v: the link carried %v, want %v", strict, got, want)
		}
		ev, err := h.NewEvent(event("x", map[string]string{"cost": "5x"}).Tail)
		if err != nil || (ev.Cost == 0) != strict {
			t.Errorf("strict %v: got %+v, %v", strict, ev, err)
		}
	}
}

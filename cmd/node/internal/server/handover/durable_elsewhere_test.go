package handover

import (
	"testing"

	"floe/fsm"
)

func (n *node) DurableSerials(serials []uint64) []uint64 {
	if n.durable {
		return serials
	}
	return nil
}

func TestDurableElsewhereIsCompleteOnlyIfEveryPossibleHolderResponds(t *testing.T) {
	for name, c := range map[string]struct {
		prepare  func(*world)
		held     int
		complete bool
	}{
		"only the caller has one":    {func(w *world) { w.a.durable = true }, 0, true},
		"a non-voter has one":        {func(w *world) { w.b.durable, w.b.events = true, w.g.events }, 1, true},
		"a member is down":           {func(w *world) { w.b.down = true }, 0, false},
		"a former member has one":    {func(w *world) { w.g.durable = true }, 0, false},
		"the cluster version is old": {func(w *world) { w.view.Version = fsm.Version6 }, 0, false},
	} {
		inWorld(t, func(t *testing.T, w *world) {
			w.view.Version = fsm.Version7
			c.prepare(w)
			background(t, w.b.service.Report)
			background(t, w.g.service.Report)
			pass(2 * reportInterval)
			if held, complete := w.a.service.DurableElsewhere(t.Context(), []uint64{7}); len(held) != c.held || complete != c.complete {
				t.Errorf("%s: held %v, complete %v", name, held, complete)
			}
		})
	}
}

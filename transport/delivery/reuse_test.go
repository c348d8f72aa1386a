package delivery

import (
	"math/rand/v2"
	"slices"
	"testing"

	"floe/transport/ice/proto"
)

// Senders deliver, lose and return borrowed events in random order. A waiting or in-flight event must never change.
func TestEventInUseIsNeverReused(t *testing.T) {
	type flight struct {
		ev *Event
		n  int
	}
	random := rand.New(rand.NewPCG(3, 4))
	b := openBudget(t, BudgetConfig{})
	all := readers(b, 2)
	var waiting, taken [2][]flight
	seen, offered := map[*Event]bool{}, 0
	for n := range 50_000 {
		who := random.IntN(2)
		q := all[who].q
		all[who].Lock()
		switch step := random.IntN(10); {
		case step < 4 && len(q.Take(nil, 1, 0)) > 0:
			taken[who], waiting[who] = append(taken[who], waiting[who][0]), waiting[who][1:]
		case step >= 4 && len(taken[who]) > 0:
			i := random.IntN(len(taken[who]))
			switch f := taken[who][i]; step {
			case 4:
				q.Lose(1, Refused)
			case 5:
				q.Return([]*Event{f.ev}, 0)
				waiting[who] = slices.Insert(waiting[who], 0, f)
			default:
				q.Done(1)
			}
			taken[who] = slices.Delete(taken[who], i, i+1)
		}
		all[who].Unlock()
		if n%8 == 0 {
			ev := BorrowEvent(&proto.Request{Tail: numbered(n, 100).Tail})
			offer(b, ev, all...)
			ev.Release()
			seen[ev], offered = true, offered+1
			waiting[0], waiting[1] = append(waiting[0], flight{ev, n}), append(waiting[1], flight{ev, n})
		}
		for _, f := range slices.Concat(waiting[who], taken[who]) {
			if number(f.ev) != f.n {
				t.Fatalf("event %d turned into %d", f.n, number(f.ev))
			}
		}
	}
	if len(seen) == offered {
		t.Error("no event was reused")
	}
}

package delivery

import (
	"math/rand/v2"
	"slices"
	"testing"

	"floe/transport/delivery/internal/backlog"
)

func TestSentListActsLikeASliceAndUsesAtMostTwiceItsLength(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	var list sentList
	var want []backlog.Entry
	for step := range 5000 {
		switch action := random.IntN(10); {
		case action < 7 || len(want) == 0:
			e := backlog.Entry{At: int64(step + 1)}
			list.array = append(list.array, e)
			want = append(want, e)
		case action < 9:
			n := min(len(want), random.IntN(8))
			list.removeOldest(n)
			want = want[n:]
		default:
			i := random.IntN(len(want))
			list.remove(i)
			want = slices.Delete(want, i, i+1)
		}
		if !slices.Equal(list.entries(), want) || len(list.array) > 2*len(want) {
			t.Fatalf("step %d: %+v, want %+v", step, list, want)
		}
		if list.head > 0 && list.array[list.head-1] != (backlog.Entry{}) {
			t.Fatalf("step %d: a removed entry is still referenced", step)
		}
	}
}

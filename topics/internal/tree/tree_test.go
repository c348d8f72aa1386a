package tree

import (
	"cmp"
	"slices"
	"sync"
	"testing"
)

func items(t Tree[int]) []int {
	return slices.Collect(func(yield func(int) bool) { t.Ascend(yield) })
}

func TestConcurrentCopiesChangeNeitherEachOtherNorTheOriginal(t *testing.T) {
	original := New(cmp.Less[int])
	for i := range 100 {
		original.ReplaceOrInsert(i)
	}
	all := items(original)

	copies := make([]Tree[int], 8)
	var group sync.WaitGroup
	for i := range copies {
		group.Go(func() {
			copies[i] = original.Copy()
			copies[i].Delete(i)
		})
	}
	group.Wait()

	if got := items(original); !slices.Equal(got, all) {
		t.Errorf("the original has %v", got)
	}
	for i, c := range copies {
		if got := items(c); !slices.Equal(got, slices.Concat(all[:i], all[i+1:])) {
			t.Errorf("the copy without %d has %v", i, got)
		}
	}
}

package topics

import (
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
)

// Two goroutines can derive new versions from one index: the leader validates commands against a graph while Raft
// applies other commands to the same graph.
func TestVersionsOfAnIndexAreIndependent(t *testing.T) {
	type version struct {
		index[ID, *Topic]
		want map[ID]*Topic
	}
	base := version{newIndex[ID, *Topic](), map[ID]*Topic{}}
	for id := range ID(200) {
		base.want[id] = &Topic{ID: id}
		base.set(id, base.want[id])
	}
	var wg sync.WaitGroup
	for seed := range uint64(3) {
		wg.Go(func() {
			random, versions := rand.New(rand.NewPCG(seed, 0)), []version{base}
			for i := range 300 {
				v, id := version{versions[i].index, maps.Clone(versions[i].want)}, ID(random.IntN(300))
				if random.IntN(2) == 0 {
					v.want[id] = &Topic{ID: id}
					v.index = v.with(nil, id, v.want[id])
				} else {
					delete(v.want, id)
					v.index = v.without(nil, id)
				}
				versions = append(versions, v)
			}
			for i, v := range versions {
				same := func(got *Topic, id ID) bool { return got == v.want[id] && got == v.get(id) }
				if !slices.EqualFunc(slices.Collect(v.from(0)), slices.Sorted(maps.Keys(v.want)), same) {
					t.Errorf("seed %d: version %d has changed", seed, i)
					return
				}
			}
		})
	}
	wg.Wait()
}

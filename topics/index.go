package topics

import (
	"cmp"
	"iter"

	"github.com/google/btree"
)

// indexDegree keeps B-tree nodes small, because each change copies one node per level.
const indexDegree = 4

// index is an immutable sorted map of topics. Its versions share their B-tree nodes.
//
// It holds the tree by value, because the tree's Clone method writes to its receiver. Cloning a copy of the value
// leaves the original, which other goroutines read, untouched.
type index[K cmp.Ordered] struct{ tree btree.BTreeG[indexed[K]] }

type indexed[K cmp.Ordered] struct {
	key   K
	topic *Topic
}

func newIndex[K cmp.Ordered]() index[K] {
	return index[K]{*btree.NewG(indexDegree, func(a, b indexed[K]) bool { return a.key < b.key })}
}

func (x index[K]) get(key K) *Topic {
	found, _ := x.tree.Get(indexed[K]{key: key})
	return found.topic
}

// from yields the topics whose keys are not less than key, in order.
func (x index[K]) from(key K) iter.Seq[*Topic] {
	return func(yield func(*Topic) bool) {
		x.tree.AscendGreaterOrEqual(indexed[K]{key: key}, func(e indexed[K]) bool { return yield(e.topic) })
	}
}

func (x index[K]) with(key K, t *Topic) index[K] {
	x.tree = *x.tree.Clone()
	x.set(key, t)
	return x
}

func (x index[K]) without(key K) index[K] {
	x.tree = *x.tree.Clone()
	x.tree.Delete(indexed[K]{key: key})
	return x
}

// set changes an index that is not shared yet, and reports whether it had the key.
func (x *index[K]) set(key K, t *Topic) (replaced bool) {
	_, replaced = x.tree.ReplaceOrInsert(indexed[K]{key, t})
	return replaced
}

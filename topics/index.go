package topics

import (
	"cmp"
	"iter"

	"github.com/google/btree"
)

// indexDegree keeps B-tree nodes small, because each change copies one node per level.
const indexDegree = 4

// index is an immutable sorted map. Its versions share their B-tree nodes.
//
// It holds the tree by value, because the tree's Clone method writes to its receiver. Cloning a copy of the value
// leaves the original, which other goroutines read, untouched.
type index[K cmp.Ordered, V any] struct {
	tree  btree.BTreeG[indexed[K, V]]
	owner *editor // the last to clone the tree
}

type indexed[K cmp.Ordered, V any] struct {
	key   K
	value V
}

func newIndex[K cmp.Ordered, V any]() index[K, V] {
	return index[K, V]{tree: *btree.NewG(indexDegree, func(a, b indexed[K, V]) bool { return a.key < b.key })}
}

func (x index[K, V]) get(key K) V {
	found, _ := x.tree.Get(indexed[K, V]{key: key})
	return found.value
}

// from yields the values whose keys are not less than key, in order.
func (x index[K, V]) from(key K) iter.Seq[V] {
	return func(yield func(V) bool) {
		x.tree.AscendGreaterOrEqual(indexed[K, V]{key: key}, func(e indexed[K, V]) bool { return yield(e.value) })
	}
}

func (x index[K, V]) with(by *editor, key K, v V) index[K, V] {
	x.own(by)
	x.set(key, v)
	return x
}

func (x index[K, V]) without(by *editor, key K) index[K, V] {
	x.own(by)
	x.tree.Delete(indexed[K, V]{key: key})
	return x
}

func (x *index[K, V]) own(by *editor) {
	if !by.owns(x.owner) {
		x.tree, x.owner = *x.tree.Clone(), by
	}
}

// set changes an index that is not shared yet, and reports whether it had the key.
func (x *index[K, V]) set(key K, v V) (replaced bool) {
	_, replaced = x.tree.ReplaceOrInsert(indexed[K, V]{key, v})
	return replaced
}

package topics

import (
	"cmp"
	"iter"

	"floe/topics/internal/tree"
)

// index is an immutable sorted map. Its versions share their B-tree nodes. The zero value can be read, but not changed.
type index[K cmp.Ordered, V any] struct {
	tree  tree.Tree[indexed[K, V]]
	owner *editor // the last to copy the tree
}

type indexed[K cmp.Ordered, V any] struct {
	key   K
	value V
}

func newIndex[K cmp.Ordered, V any]() index[K, V] {
	return index[K, V]{tree: tree.New(func(a, b indexed[K, V]) bool { return a.key < b.key })}
}

func (x index[K, V]) len() int {
	if x.tree == nil {
		return 0
	}
	return x.tree.Len()
}

func (x index[K, V]) get(key K) (value V) {
	if x.tree == nil {
		return value
	}
	found, _ := x.tree.Get(indexed[K, V]{key: key})
	return found.value
}

// from yields the values whose keys are not less than key, in order.
func (x index[K, V]) from(key K) iter.Seq[V] {
	return func(yield func(V) bool) {
		if x.tree == nil {
			return
		}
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
		x.tree = x.tree.Copy()
		x.owner = by
	}
}

// set changes an index that is not shared yet, and reports whether it had the key.
func (x *index[K, V]) set(key K, v V) (replaced bool) {
	_, replaced = x.tree.ReplaceOrInsert(indexed[K, V]{key, v})
	return replaced
}

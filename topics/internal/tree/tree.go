// Package tree puts a copy-on-write B-tree behind an interface.
//
// Go compiles a generic type again in each package that can reach it through a field, a generic function or an inlined
// function. Most packages use the topic graph, and compiling its B-trees in each of them doubles the time of a build.
// So call [New] only on behalf of a function that is neither generic nor inlined.
package tree

import "github.com/google/btree"

// degree keeps the nodes small, because each change copies one node per level.
const degree = 4

// Tree is a sorted set. Apart from Copy, its methods are documented at [btree.BTreeG].
type Tree[T any] interface {
	Len() int
	Get(key T) (T, bool)
	Ascend(yield btree.ItemIteratorG[T])
	AscendGreaterOrEqual(pivot T, yield btree.ItemIteratorG[T])
	ReplaceOrInsert(item T) (T, bool)
	Delete(key T) (T, bool)

	// Copy returns a tree that shares the nodes of this tree until it changes them. Other goroutines may read and copy
	// the original meanwhile, but it must never change again.
	Copy() Tree[T]
}

// New returns an empty tree in the order of less.
func New[T any](less func(a, b T) bool) Tree[T] {
	return copyable[T]{btree.NewG(degree, less)}
}

type copyable[T any] struct{ *btree.BTreeG[T] }

func (c copyable[T]) Copy() Tree[T] {
	value := *c.BTreeG // Clone writes to its receiver
	return copyable[T]{value.Clone()}
}

package slice

import (
	"bytes"
	"cmp"
	"slices"
)

// maxPooledInput is the size of the largest input whose decoder or encoder is used again. Their memory grows with the
// input, and that of a large one is left to the garbage collector.
const maxPooledInput = 64 << 10

const chunkLength = 128

// list is a stack that grows without copying, so it allocates little more than it holds, and its items do not move.
type list[T any] struct {
	chunks []*[chunkLength]T
	len    int
}

func (l *list[T]) push(item T) *T {
	if l.len == len(l.chunks)*chunkLength {
		l.chunks = append(l.chunks, new([chunkLength]T))
	}
	added := l.at(l.len)
	*added = item
	l.len++
	return added
}

func (l *list[T]) at(i int) *T { return &l.chunks[uint(i)/chunkLength][uint(i)%chunkLength] }

func (l *list[T]) truncate(n int) { l.len = n }

// pushDoubling is append for a stack that must be contiguous. append grows a large slice by a quarter, and so allocates
// five times its final size in all.
func pushDoubling[T any](stack []T, items ...T) []T {
	if len(stack)+len(items) > cap(stack) {
		stack = append(make([]T, 0, 2*len(stack)+len(items)), stack...)
	}
	return append(stack, items...)
}

// keyStack finds repeated keys in the dictionaries that are being read, of which the innermost is on top. It sorts,
// because a map would take many times the size of a short key.
type keyStack struct {
	data []byte
	keys []span // in data
}

type span struct{ start, end int32 }

func (k *keyStack) reset() { k.data, k.keys = k.data[:0], k.keys[:0] }

// open starts a dictionary, and returns the argument for close.
func (k *keyStack) open() int { return len(k.keys) }

// add adds a key in a form that is equal for equal keys.
func (k *keyStack) add(key []byte) {
	start := len(k.data)
	k.data = pushDoubling(k.data, key...)
	k.data = pushDoubling(k.data, 0) // so that each key has its own start, even an empty one
	k.keys = pushDoubling(k.keys, span{int32(start), int32(len(k.data))})
}

// close removes a dictionary's keys, and returns the index of the first one that repeats an earlier one.
func (k *keyStack) close(opened int) (index int, repeated bool) {
	keys, data := k.keys[opened:], k.data
	if len(keys) == 0 {
		return 0, false
	}
	k.keys = k.keys[:opened]
	k.data = k.data[:keys[0].start]

	compare := func(a, b span) int { return bytes.Compare(data[a.start:a.end], data[b.start:b.end]) }
	slices.SortFunc(keys, func(a, b span) int { return cmp.Or(compare(a, b), cmp.Compare(a.start, b.start)) })

	first := int32(len(data)) // the start of the first repeat
	for i := 1; i < len(keys); i++ {
		if compare(keys[i-1], keys[i]) == 0 {
			first = min(first, keys[i].start)
		}
	}
	for _, key := range keys {
		if key.start < first {
			index++
		}
	}
	return index, index < len(keys)
}

package delivery

import (
	"slices"
	"sync"

	"floe/transport/delivery/internal/backlog"
)

// sentList holds the entries that are in flight, oldest first. A fast link has a hundred thousand, so removing the oldest
// does not move the others each time.
type sentList struct {
	array []backlog.Entry
	head  int // the entries before it were removed
}

// sentLists holds empty lists, so that an idle queue has none.
var sentLists = sync.Pool{New: func() any { return new(sentList) }}

func (l *sentList) entries() []backlog.Entry { return l.array[l.head:] }

func (l *sentList) removeOldest(n int) {
	clear(l.entries()[:n])
	l.head += n
	l.compact()
}

func (l *sentList) remove(i int) {
	l.array = slices.Delete(l.array, l.head+i, l.head+i+1)
	l.compact()
}

// compact moves the entries to the start of the array once half of it is unused.
func (l *sentList) compact() {
	if 2*l.head >= len(l.array) {
		l.array = slices.Delete(l.array, 0, l.head)
		l.head = 0
	}
}

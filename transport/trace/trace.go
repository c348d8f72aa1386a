// Package trace buffers the records of live traces of events and RMR messages. Without a trace, the data path pays one
// atomic load. With one, it never blocks: a record that does not fit in the buffer is counted and discarded. Start with
// [Watches].
package trace

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"floe/cluster/wake"
)

// capacity limits the unread records of one watch. A record's size is the number of receivers, links or copies that it
// lists.
const capacity = 1 << 14

// settleTime is how long after its arrival a traced item's outcome is awaited. It exceeds the second for which batched
// events are held back. pollInterval is how often the outcome is checked.
const (
	settleTime   = 2 * time.Second
	pollInterval = 10 * time.Millisecond
)

// Settle polls until settled returns true, until two seconds after the arrival time came, or until ctx is done.
func Settle(ctx context.Context, came time.Time, settled func() bool) {
	ctx, cancel := context.WithDeadline(ctx, came.Add(settleTime))
	defer cancel()
	for !settled() && wake.After(ctx, pollInterval) {
	}
}

// Watches is the set of active traces at one point of the data path. Each has a filter of type F and collects records
// of type R. The zero value is empty and ready for use. It is safe for concurrent use.
type Watches[F, R any] struct {
	mu  sync.Mutex
	all atomic.Pointer[[]*Watch[F, R]]
}

// All returns the active watches, or nil if there are none. The caller must not modify the slice.
func (w *Watches[F, R]) All() []*Watch[F, R] {
	if all := w.all.Load(); all != nil {
		return *all
	}
	return nil
}

// Begin adds a watch for the next count records. Call [Watch.End] when done.
func (w *Watches[F, R]) Begin(filter F, count int) *Watch[F, R] {
	one := &Watch[F, R]{Filter: filter, of: w, left: count, more: wake.NewSignal()}
	w.change(func(all []*Watch[F, R]) []*Watch[F, R] { return append(all, one) })
	return one
}

// change replaces the list with f's result. f gets a copy, which it may modify.
func (w *Watches[F, R]) change(f func([]*Watch[F, R]) []*Watch[F, R]) {
	w.mu.Lock()
	defer w.mu.Unlock()
	all := f(slices.Clone(w.All()))
	if len(all) == 0 {
		w.all.Store(nil)
		return
	}
	w.all.Store(&all)
}

// Watch buffers the records of one trace. It is safe for concurrent use.
type Watch[F, R any] struct {
	Filter F
	of     *Watches[F, R]
	more   wake.Signal // notified when a record is added

	mu     sync.Mutex
	left   int // records still wanted
	unread []sized[R]
	held   int // total size of the unread records
	missed uint64
}

type sized[R any] struct {
	record R
	size   int
}

// Wants reports whether the caller should build a record for the current item. If the watch needs more records but its
// buffer is full, Wants counts a miss and returns false.
func (w *Watch[F, R]) Wants() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.left > 0 && w.held >= capacity {
		w.missed++
		return false
	}
	return w.left > 0
}

// Tell adds a record of the given size without blocking. It returns false if the watch needs no more records.
func (w *Watch[F, R]) Tell(record R, size int) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.left == 0 { // another publisher added the last record after our call of Wants
		return false
	}
	w.left--
	w.unread = append(w.unread, sized[R]{record, size})
	w.held += size
	w.more.Notify()
	return true
}

// Next returns the oldest unread record, waiting for one if necessary. It fails only if ctx is done.
func (w *Watch[F, R]) Next(ctx context.Context) (R, error) {
	for {
		if record, found := w.take(); found {
			return record, nil
		}
		select {
		case <-w.more:
		case <-ctx.Done():
			var none R
			return none, ctx.Err()
		}
	}
}

func (w *Watch[F, R]) take() (record R, found bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.unread) == 0 {
		return record, false
	}
	first := w.unread[0]
	w.unread[0] = sized[R]{}
	w.unread = w.unread[1:]
	w.held -= first.size
	return first.record, true
}

// Missed returns the number of records skipped because the buffer was full, since the last call.
func (w *Watch[F, R]) Missed() uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	missed := w.missed
	w.missed = 0
	return missed
}

// End stops the watch and returns its unread records. It may be called more than once.
func (w *Watch[F, R]) End() (unread []R) {
	w.of.change(func(all []*Watch[F, R]) []*Watch[F, R] {
		return slices.DeleteFunc(all, func(other *Watch[F, R]) bool { return other == w })
	})
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, one := range w.unread {
		unread = append(unread, one.record)
	}
	w.unread, w.left, w.held = nil, 0, 0
	return unread
}

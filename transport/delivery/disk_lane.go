package delivery

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"
)

var errHung = errors.New("the spool's disk does not respond")

// lane runs one disk operation at a time in a separate goroutine, so that a hung disk does not block the caller.
type lane struct {
	stall   time.Duration
	busy    atomic.Bool
	aborted chan struct{}
	abort   func() // makes the current operation and all later ones fail
}

func newLane(stall time.Duration) *lane {
	l := &lane{stall: stall, aborted: make(chan struct{})}
	l.abort = sync.OnceFunc(func() { close(l.aborted) })
	return l
}

// do returns the result of op, or errHung if op or an earlier operation takes too long. If op succeeds after do has
// timed out, undo is called unless it is nil.
func (l *lane) do(op func() error, undo func()) error {
	if !l.busy.CompareAndSwap(false, true) {
		return errHung
	}
	result, abandoned := make(chan error), make(chan struct{})
	go func() {
		err := op()
		l.busy.Store(false)
		select {
		case result <- err:
		case <-abandoned:
			if err == nil && undo != nil {
				undo()
			}
		}
	}()
	// Several ticks instead of one timer, so that a pause of the whole process is not mistaken for a disk stall.
	const ticks = 4
	ticker := time.NewTicker(max(l.stall/ticks, time.Millisecond))
	defer ticker.Stop()
	for range ticks {
		select {
		case err := <-result:
			return err
		case <-ticker.C:
		case <-l.aborted:
		}
	}
	close(abandoned)
	return errHung
}

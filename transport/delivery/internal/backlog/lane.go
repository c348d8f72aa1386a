package backlog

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

func (l *lane) isAborted() bool {
	select {
	case <-l.aborted:
		return true
	default:
		return false
	}
}

// do returns the result of op, or errHung if op or an earlier operation takes too long. cleanup may be nil. It is
// called once op has returned, or if op is never started.
func (l *lane) do(op func() error, cleanup func()) error {
	if cleanup == nil {
		cleanup = func() {}
	}
	if l.isAborted() || !l.busy.CompareAndSwap(false, true) {
		cleanup()
		return errHung
	}
	result := make(chan error, 1)
	go func() {
		err := op()
		cleanup()
		l.busy.Store(false)
		result <- err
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
	return errHung
}

// turn is a mutex for the users of a lane. It is a channel with one slot, so that virtual time passes while a test waits
// for it.
type turn chan struct{}

func (t turn) Lock()   { t <- struct{}{} }
func (t turn) Unlock() { <-t }

package backlog

import (
	"sync"
	"time"
)

// noWork is returned by a worker's step when nothing is left to do.
const noWork time.Duration = -1

// worker calls step in a goroutine that exists only while there is work.
type worker struct {
	// step returns the delay until the next call, or noWork.
	step func() time.Duration

	mu                      sync.Mutex
	running, woken, stopped bool
	timer                   *time.Timer
	stepped                 chan struct{} // closed after the next step; nil if there are no waiters
	ended                   sync.WaitGroup
}

// wake schedules at least one more step. It never blocks.
func (w *worker) wake() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.wakeLocked()
}

func (w *worker) wakeLocked() {
	w.woken = true
	if !w.running && !w.stopped {
		w.running, w.woken = true, false
		w.ended.Go(func() {
			for w.finishStep(w.step()) {
			}
		})
	}
}

// finishStep wakes the waiters, and reports whether the next step is due immediately.
func (w *worker) finishStep(pause time.Duration) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.reportLocked()
	w.running, w.woken = !w.stopped && (pause == 0 || w.woken), false
	if w.timer != nil {
		w.timer.Stop()
	}
	if !w.running && !w.stopped && pause > 0 {
		w.timer = time.AfterFunc(pause, w.wake)
	}
	return w.running
}

// report wakes the callers of await when a long step has made progress.
func (w *worker) report() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.reportLocked()
}

func (w *worker) reportLocked() {
	if w.stepped != nil {
		close(w.stepped)
		w.stepped = nil
	}
}

// await waits for progress. It reports false if the worker is stopped.
func (w *worker) await() bool {
	stepped := w.progress()
	if stepped == nil {
		return false
	}
	<-stepped
	return true
}

// progress wakes the worker, and returns a channel that is closed at its next progress, or nil if it is stopped.
func (w *worker) progress() <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.stopped {
		return nil
	}
	if w.stepped == nil {
		w.stepped = make(chan struct{})
	}
	w.wakeLocked()
	return w.stepped
}

func (w *worker) isStopped() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.stopped
}

// stop waits for the current step and prevents further ones.
func (w *worker) stop() {
	w.mu.Lock()
	w.stopped = true
	if w.timer != nil {
		w.timer.Stop()
	}
	w.mu.Unlock()
	w.ended.Wait()
}

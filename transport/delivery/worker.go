package delivery

import (
	"sync"
	"time"
)

// rested is what a worker's step returns when there is nothing left to do.
const rested time.Duration = -1

// worker calls step in a goroutine that exists only while there is work.
type worker struct {
	// step returns how long to wait before the next call, or rested.
	step func() time.Duration

	mu                      sync.Mutex
	running, woken, stopped bool
	timer                   *time.Timer
	stepped                 chan struct{} // closed after the next step; nil: nobody waits
	ended                   sync.WaitGroup
}

// wake has step called at least once more. It never blocks.
func (w *worker) wake() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.wakeLocked()
}

func (w *worker) wakeLocked() {
	w.woken = true
	if !w.running && !w.stopped {
		w.running = true
		w.ended.Go(func() {
			for w.proceed(w.step()) {
			}
		})
	}
}

// proceed ends a step, and reports whether the next is due at once.
func (w *worker) proceed(pause time.Duration) bool {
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

// report tells those who wait that a long step has made progress.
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
	w.mu.Lock()
	if w.stopped {
		w.mu.Unlock()
		return false
	}
	if w.stepped == nil {
		w.stepped = make(chan struct{})
	}
	stepped := w.stepped
	w.wakeLocked()
	w.mu.Unlock()
	<-stepped
	return true
}

// stop waits for the current step, after which there is none.
func (w *worker) stop() {
	w.mu.Lock()
	w.stopped = true
	if w.timer != nil {
		w.timer.Stop()
	}
	w.mu.Unlock()
	w.ended.Wait()
}

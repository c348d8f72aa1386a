// Package wake lets background loops sleep while they have no work.
package wake

import "time"

// Signal wakes one goroutine. A notification that nobody waits for is kept; several count as one.
type Signal chan struct{}

// NewSignal returns a Signal without a pending notification.
func NewSignal() Signal { return make(Signal, 1) }

// Notify never blocks.
func (s Signal) Notify() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// Repeat calls work once per period, from each notification until work reports
// that nothing is left. It returns when done is closed.
func (s Signal) Repeat(done <-chan struct{}, period time.Duration, work func(now time.Time) (more bool)) {
	for {
		select {
		case <-s:
		case <-done:
			return
		}
		for more := true; more; {
			select {
			case now := <-time.After(period):
				more = work(now)
			case <-done:
				return
			}
		}
	}
}

// Package wake has the primitives that floe's background loops wait on: [Signal] for one goroutine, [Broadcast] for
// many, and [Backoff] for retries. It is shared by the packages under cluster and transport, and imports none of them.
package wake

import (
	"context"
	"sync/atomic"
	"time"
)

// Broadcast wakes every goroutine that waits for a change. To miss no change, call Next, then check the condition,
// then wait on the channel. The zero value is ready for use.
type Broadcast struct{ ch atomic.Pointer[chan struct{}] }

// Next returns a channel that the next call of Fire closes.
func (b *Broadcast) Next() <-chan struct{} {
	if b.ch.Load() == nil {
		b.ch.CompareAndSwap(nil, new(make(chan struct{})))
	}
	return *b.ch.Load()
}

// Fire wakes all waiting goroutines.
func (b *Broadcast) Fire() {
	if old := b.ch.Swap(new(make(chan struct{}))); old != nil {
		close(*old)
	}
}

// Signal wakes one goroutine. A notification stays pending until it is received, and several count as one.
type Signal chan struct{}

// NewSignal returns a Signal without a pending notification.
func NewSignal() Signal { return make(Signal, 1) }

// Notify wakes the receiver. It never blocks.
func (s Signal) Notify() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// Repeat waits for a notification, and then calls work once per period until work returns false. It then waits for the
// next notification. It returns when done is closed.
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

// On waits for one of up to three events. It returns false if ctx is done.
func On(ctx context.Context, events ...<-chan struct{}) bool { return first(ctx, nil, events) }

// After is like [On], but waits for at most d.
func After(ctx context.Context, d time.Duration, events ...<-chan struct{}) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	return first(ctx, t.C, events)
}

func first(ctx context.Context, timeout <-chan time.Time, events []<-chan struct{}) bool {
	var e [3]<-chan struct{}
	copy(e[:len(events)], events)
	select {
	case <-e[0]:
	case <-e[1]:
	case <-e[2]:
	case <-timeout:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// Backoff yields the delays between retries. They start at Min and double up to Max.
type Backoff struct {
	Min, Max time.Duration
	last     time.Duration
}

// Next returns the delay before the next attempt.
func (b *Backoff) Next() time.Duration {
	b.last = min(max(2*b.last, b.Min), b.Max)
	return b.last
}

// Reset makes the next delay Min again.
func (b *Backoff) Reset() { b.last = 0 }

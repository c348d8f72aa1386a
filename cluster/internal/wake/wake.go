// Package wake lets goroutines wait for changes.
package wake

import (
	"context"
	"sync/atomic"
	"time"
)

// Broadcast wakes all who wait for a change. Take the channel, look, then wait.
// The zero value is ready for use.
type Broadcast struct{ ch atomic.Pointer[chan struct{}] }

// Next is closed at the next Fire.
func (b *Broadcast) Next() <-chan struct{} {
	if b.ch.Load() == nil {
		b.ch.CompareAndSwap(nil, new(make(chan struct{})))
	}
	return *b.ch.Load()
}

// Fire wakes all who wait.
func (b *Broadcast) Fire() {
	if old := b.ch.Swap(new(make(chan struct{}))); old != nil {
		close(*old)
	}
}

// Signal wakes the reader of a channel without waiting. With capacity one, a reader that is busy sees it later.
func Signal(ch chan<- struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

// On waits for one of up to three events, and reports whether ctx is still good.
func On(ctx context.Context, events ...<-chan struct{}) bool { return first(ctx, nil, events) }

// After is On that waits no longer than d.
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

package delivery

import (
	"bytes"
	"math"
)

// Finisher is a [Windowed] sender that makes a last attempt for a subscriber whose queue reached its limit before a
// connection was made. In that case IceStorm has already passed one window of events to Ice, and they arrive although
// the subscriber is removed.
type Finisher interface {
	// Finish is called before Close with the tails of those events, and must not block. Like all events in flight at a
	// removal, they count as dropped.
	Finish(tails [][]byte)
}

// takeWindow returns copies of the first window of events. r.mu must be held.
func (r *Receiver) takeWindow() (tails [][]byte) {
	for _, ev := range r.queue.Take(nil, r.window, math.MaxInt) {
		tails = append(tails, bytes.Clone(ev.Tail))
	}
	return tails
}

package delivery

import (
	"bytes"
	"math"
)

// Finisher is a [Windowed] sender that makes a last attempt for a subscriber
// whose queue reached its limit before a connection was made. IceStorm has
// handed the window's events to Ice by then, and they arrive despite the removal.
type Finisher interface {
	// Finish is called before Close with the events' tails, and must not wait.
	// Like all events under way at a removal, they count as dropped.
	Finish(tails [][]byte)
}

// takeWindow returns copies of the events that count as being sent. mu is held.
func (r *Receiver) takeWindow() (tails [][]byte) {
	for _, ev := range r.queue.Take(nil, r.window, math.MaxInt) {
		tails = append(tails, bytes.Clone(ev.Tail))
	}
	return tails
}

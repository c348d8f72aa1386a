package delivery

import (
	"context"
	"time"
)

// Drain waits until all reachable receivers have empty queues, or ctx is done. It returns the number of events left,
// including those of receivers in an outage. Drain does not stop publishers; the caller should do that first.
func (h *Hub) Drain(ctx context.Context) (left int) {
	ticker := time.NewTicker(drainEvery)
	defer ticker.Stop()
	for {
		left, hope := h.flushSenders()
		if !hope {
			return left
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return left
		}
	}
}

const drainEvery = 5 * time.Millisecond

// flushSenders urges all senders to send now. It returns the number of undelivered events, and whether any of them
// belong to an active receiver.
func (h *Hub) flushSenders() (left int, hope bool) {
	for _, r := range h.receivers() {
		n, active := r.unsent()
		left += n
		if n > 0 && active {
			hope = true
			r.urge()
		}
	}
	return left, hope
}

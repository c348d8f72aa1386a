package delivery

import "sync/atomic"

// acks corrects the counts of a receiver that sends no replies. Its sender reports events as done once they are
// written, which frees their memory, but they count as queued until the receiver's host acknowledges them in TCP.
type acks struct {
	refresh          atomic.Pointer[func()] // if nil, Done means delivered
	acked, abandoned atomic.Uint64
}

// AwaitAcks declares that every event passed to [Receiver.Done] will later be passed to [Receiver.Acked] or
// [Receiver.Abandon]. Call it before the first Done. refresh runs before the counts are read, and may call only Acked.
func (r *Receiver) AwaitAcks(refresh func()) { r.acks.refresh.Store(&refresh) }

// Acked reports that n written events have reached the receiver's host.
func (r *Receiver) Acked(n int) { r.acks.acked.Add(uint64(n)) }

// Abandon counts n written events as dropped because their connection closed before they were acknowledged.
func (r *Receiver) Abandon(n int, cause error) {
	r.acks.abandoned.Add(uint64(n))
	r.LogDoubtful(n, cause)
}

// LogDoubtful logs that n events were dropped because their connection closed.
func (r *Receiver) LogDoubtful(n int, cause error) {
	r.log.Warn("connection closed, unacknowledged events are dropped", "topic", r.name, "receiver", r.label(),
		"events", n, "error", truncateError(cause))
}

// current corrects the counts of a live receiver.
func (a *acks) current(c Counts) Counts {
	refresh := a.refresh.Load()
	if refresh == nil {
		return c
	}
	(*refresh)()
	c = a.final(c)
	pending := c.Delivered - min(c.Delivered, a.acked.Load())
	c.Delivered -= pending
	c.Queued += pending
	return c
}

// final corrects the counts of a receiver that is being closed. Its connection outlives it and keeps sending, so
// pending events count as delivered.
func (a *acks) final(c Counts) Counts {
	abandoned := min(c.Delivered, a.abandoned.Load())
	c.Delivered -= abandoned
	c.Dropped[Doubtful] += abandoned
	return c
}

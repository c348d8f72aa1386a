package delivery

import (
	"context"
	"time"
)

// Suspend stops handing events to senders, so that in-flight events can complete before [Hub.Save]. Publishing must
// have stopped.
func (h *Hub) Suspend() {
	h.feeding.Store(false)
	h.mu.Lock()
	h.suspended = true
	h.mu.Unlock()
	h.awaitAdoptions()
	for _, r := range h.receivers() {
		r.suspend()
	}
}

// suspend gives the sender no further events, permanently.
func (r *Receiver) suspend() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.failures.state != closed {
		r.stopTimer()
		r.failures.end(suspended)
		r.queue.limits.Policy = DropOldest // no more removals: save as much as fits
	}
}

// Save writes the queued events to the spool, for [Hub.Resume] to deliver after the next start, and closes the budget.
// Call it after [Hub.Suspend], once the senders' connections are closed. It returns how many events were saved, and how
// many were lost for lack of space or time. Backlogs that this process has not resumed count as saved.
func (h *Hub) Save(ctx context.Context) (saved, lost int) {
	queued, held := 0, 0
	for _, r := range h.receivers() {
		if n, _ := r.unsent(); n > 0 {
			queued, held = queued+n, held+r.suspendSender()
		}
	}
	notResumed := 0
	for _, s := range h.budget.savedBacklogs() {
		notResumed += s.events()
	}
	saved, committed, cause := h.budget.store.Save(ctx)
	if committed {
		saved += held
	}
	if saved < queued {
		h.log.Warn("queued events could not be saved and are dropped", "dropped", queued-saved, "cause", cause)
	}
	return saved + notResumed, max(0, queued-saved)
}

// suspendSender keeps the sender's state for the last manifest, and returns the number of events that it holds.
func (r *Receiver) suspendSender() int {
	o := r.identify()
	if s, ok := r.sender.(Resumable); ok && r.hub.budget.config.SpoolBytes > 0 {
		o.Held, o.Note = s.Suspend()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.final = &o; len(o.Held) > 0 {
		r.queue.cursor.Pin()
	}
	return len(o.Held)
}

// Drain waits until all reachable receivers have empty queues, or ctx is done. It returns the number of events left,
// including those of receivers in an outage. Drain does not stop publishers; the caller should do that first.
func (h *Hub) Drain(ctx context.Context) (left int) {
	for {
		began := time.Now()
		left, sending := h.flushSenders()
		if !sending {
			return left
		}
		select {
		case <-time.After(drainEvery + 4*time.Since(began)): // checking thousands of receivers must not starve them
		case <-ctx.Done():
			return left
		}
	}
}

const drainEvery = 5 * time.Millisecond

// flushSenders urges all senders to send now. It returns the number of undelivered events, and whether any of them
// belong to an active receiver.
func (h *Hub) flushSenders() (left int, sending bool) {
	for _, r := range h.receivers() {
		n, active := r.unsent()
		left += n
		if n > 0 && active {
			sending = true
			r.sender.Urge()
		}

		r.mu.Lock()
		sending = sending || r.sendsValues()
		r.mu.Unlock()
	}
	return left, sending
}

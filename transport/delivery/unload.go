package delivery

// Each durable receiver has a window of its own, so together their events in flight could exceed the budget many times.
// A smaller window would block a receiver that answers only complete batches. Instead, the events leave memory.

// Unload reports that the sender has written an event in flight. While memory is short, it returns a placeholder for a durable
// event, and otherwise ev. The sender uses the result in all later calls, and passes it to [Receiver.Load] to send it again.
func (r *Receiver) Unload(ev *Event) *Event {
	if !r.Durable() || !r.hub.budget.store.ShouldUnload(ev.core()) {
		return ev
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	q := r.queue
	i := q.indexOfSent(ev)
	if i < 0 || q.followed[ev] != nil { // a trace knows its event by the address
		return ev
	}
	sent := &q.sent.entries()[i]
	sent.Event = q.cursor.Unload(ev.core())
	return (*Event)(sent.Event)
}

// Load returns the event that a result of [Receiver.Unload] stands for, which is only for reading. It may wait for the disk.
// After an error, call [Receiver.Return]: the queue then repeats the read, or reports the loss.
func (r *Receiver) Load(ev *Event) (*Event, error) {
	if !ev.core().IsPlaceholder() {
		return ev, nil
	}
	r.mu.Lock()
	cursor := r.queue.cursor
	r.mu.Unlock()

	loaded, err := cursor.Load(ev.core())
	return (*Event)(loaded), err
}

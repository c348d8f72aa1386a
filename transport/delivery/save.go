package delivery

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"floe/topics"
	"floe/transport/delivery/internal/spool"
)

// savedOwner identifies a receiver across a restart. It is stored as JSON.
type savedOwner struct {
	Cluster string
	Topic   topics.ID
	Serial  uint64
	// Label guards against a serial that was reused after a cluster recovery.
	Label []byte
	// Held and Note are the results of [Resumable.Suspend].
	Held []*Event `json:",omitempty"`
	Note []byte   `json:",omitempty"`
}

// Suspend stops handing events to senders, so that in-flight events can complete before [Hub.Save]. Publishing must
// have stopped.
func (h *Hub) Suspend() {
	for _, r := range h.receivers() {
		r.mu.Lock()
		if r.state != closed {
			r.stopTimer()
			r.state = suspended
			r.queue.limits.Policy = DropOldest // no more removals: save as much as fits
		}
		r.mu.Unlock()
	}
}

// Save writes the queued events to the spool, for [Hub.Resume] to deliver after the next start, and closes the budget.
// Call it after [Hub.Suspend], once the senders' connections are closed. It returns how many events were saved, and how
// many were lost for lack of space or time.
func (h *Hub) Save(ctx context.Context) (saved, lost int) {
	b := h.budget
	defer context.AfterFunc(ctx, b.writes.abort)()
	defer b.Close()
	b.keeper.stop()
	b.reads.abort()
	b.reader.stop()
	b.writing.Lock()
	defer b.writing.Unlock()

	receivers, queued := h.backlogged()
	spilling := ctx
	if deadline, ok := ctx.Deadline(); ok { // leave time to write the manifest
		var cancel context.CancelFunc
		spilling, cancel = context.WithTimeout(ctx, time.Until(deadline)*3/4)
		defer cancel()
	}
	_, cause := b.sweep()
	var backlogs []spool.Backlog
	var scratch []slot
	for _, r := range receivers {
		if err := b.spillAll(spilling, r.queue, &scratch); err != nil {
			cause = err
		}
	}
	for _, r := range receivers {
		if backlog, events := r.saved(); events > 0 {
			backlogs, saved = append(backlogs, backlog), saved+events
		}
	}
	if err := b.writeManifest(ctx, backlogs); err != nil {
		saved, cause = 0, err
	}
	if saved < queued {
		h.log.Warn("queued events could not be saved and are dropped", "dropped", queued-saved, "cause", cause)
	}
	return saved, queued - saved
}

// backlogged returns the receivers that have events, and the total number of events. The smallest backlog comes first,
// so that only the largest are lost if time runs out.
func (h *Hub) backlogged() (receivers []*Receiver, events int) {
	size := map[*Receiver]int{}
	for _, r := range h.receivers() {
		if n, _ := r.unsent(); n > 0 {
			receivers, size[r], events = append(receivers, r), n, events+n
		}
	}
	slices.SortFunc(receivers, func(a, b *Receiver) int { return size[a] - size[b] })
	return receivers, events
}

// spillAll moves all waiting events of an idle queue to the spool.
func (b *Budget) spillAll(ctx context.Context, q *Queue, scratch *[]slot) error {
	var dropped error
	for ctx.Err() == nil {
		q.owner.Lock.Lock()
		head, tail := q.head.n, q.tail.n
		q.owner.Lock.Unlock()
		var err error
		switch {
		case head > 0:
			err = b.spillHead(q)
		case tail > 0:
			err = b.spill(q, scratch)
		default:
			return dropped
		}
		if errors.Is(err, errSpoolFull) && b.spooling.Load() > 0 {
			b.evict()
			dropped = err
			_, err = b.sweep()
		}
		if err != nil {
			return err
		}
	}
	return errors.New("the stop timeout expired")
}

// spillHead moves the head of an idle queue to the front of its spooled events.
func (b *Budget) spillHead(q *Queue) error {
	q.owner.Lock.Lock()
	defer q.owner.Lock.Unlock()
	runs, err := b.store(slices.Collect(q.head.all()))
	if err != nil {
		return err
	}
	later := q.spooled.runs
	for _, r := range runs {
		q.appendRun(r)
	}
	q.spooled.runs = append(runs, later...)
	for q.head.n > 0 {
		b.release(q.head.popFront().ev)
	}
	return nil
}

// saved returns the manifest entry for the receiver's spooled backlog, and its number of events.
func (r *Receiver) saved() (backlog spool.Backlog, events int) {
	owner := savedOwner{Cluster: r.hub.group.View().ClusterID, Topic: r.topic, Serial: r.serial, Label: r.savedLabel()}
	if s, ok := r.sender.(Resumable); ok && r.hub.budget.config.SpoolBytes > 0 {
		owner.Held, owner.Note = s.Suspend()
	}
	backlog.Owner, _ = json.Marshal(owner) // numbers, text and bytes cannot fail
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, run := range r.queue.spooled.runs {
		backlog.Runs = append(backlog.Runs, new(*run))
	}
	return backlog, len(owner.Held) + r.queue.spooled.events
}

func (r *Receiver) savedLabel() []byte { return []byte(r.name + "\x00" + r.label()) }

// writeManifest stores the backlogs, after any from the previous stop that were never resumed.
func (b *Budget) writeManifest(ctx context.Context, backlogs []spool.Backlog) error {
	if len(backlogs) == 0 {
		return nil
	}
	backlogs = append(b.saved, backlogs...)
	if err := b.writes.do(func() error { return b.spool.Save(backlogs) }, nil); err != nil {
		return err
	}
	if err := b.writes.do(func() error { return b.spool.Sync(ctx) }, nil); err != nil {
		b.config.Log.Warn("the saved backlogs may not survive a power loss", "error", err)
	}
	return nil
}

// Drain waits until all reachable receivers have empty queues, or ctx is done. It returns the number of events left,
// including those of receivers in an outage. Drain does not stop publishers; the caller should do that first.
func (h *Hub) Drain(ctx context.Context) (left int) {
	ticker := time.NewTicker(drainEvery)
	defer ticker.Stop()
	for {
		left, sending := h.flushSenders()
		if !sending {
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
func (h *Hub) flushSenders() (left int, sending bool) {
	for _, r := range h.receivers() {
		n, active := r.unsent()
		left += n
		if n > 0 && active {
			sending = true
			r.sender.Urge()
		}
	}
	return left, sending
}

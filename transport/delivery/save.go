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
	// Held and Note are the results of [Resumable.Suspend]. While the node runs, Note is from a crashNoter.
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
	defer context.AfterFunc(ctx, func() {
		b.writes.abort()
		b.syncs.abort()
	})()
	defer b.Close()
	b.stopWorkers()
	b.committing.Lock()
	defer b.committing.Unlock()
	b.writing.Lock()
	defer b.writing.Unlock()

	receivers, queued := h.backlogged()
	spilling := ctx
	if deadline, ok := ctx.Deadline(); ok { // leave time to write the manifest
		var cancel context.CancelFunc
		spilling, cancel = context.WithTimeout(ctx, time.Until(deadline)*3/4)
		defer cancel()
	}
	_, cause := b.measure()
	var backlogs []spool.Backlog
	for _, r := range receivers {
		if err := b.spillAll(spilling, r.queue); err != nil {
			cause = err
		}
	}
	for _, r := range receivers {
		if backlog, events := r.saved(); events > 0 {
			backlogs, saved = append(backlogs, backlog), saved+events
		}
	}
	if err := b.writeManifest(backlogs); err != nil {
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
func (b *Budget) spillAll(ctx context.Context, q *Queue) error {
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
			err = b.spill(q)
		default:
			return dropped
		}
		if errors.Is(err, errSpoolFull) && b.spooling.Load() > 0 {
			b.evict()
			dropped = err
			_, err = b.measure()
		}
		if err != nil {
			return err
		}
	}
	return errors.New("the stop timeout expired")
}

// saved returns the manifest entry for the receiver's spooled backlog at a clean stop, and its number of events.
func (r *Receiver) saved() (backlog spool.Backlog, events int) {
	var held []*Event
	var note []byte
	if s, ok := r.sender.(Resumable); ok && r.hub.budget.config.SpoolBytes > 0 {
		held, note = s.Suspend()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	s := &r.queue.spooled
	return spool.Backlog{Owner: r.owner(held, note), Ranges: s.rangesFrom(s.cursor.front)}, len(held) + s.events
}

// crashOwner identifies the receiver in a manifest that is written while the node runs.
func (r *Receiver) crashOwner() json.RawMessage {
	if s, ok := r.sender.(crashNoter); ok {
		return r.owner(nil, s.CrashNote())
	}
	return r.owner(nil, nil)
}

func (r *Receiver) owner(held []*Event, note []byte) json.RawMessage {
	owner, _ := json.Marshal(savedOwner{r.cluster, r.topic, r.serial, r.savedLabel(), held, note}) // cannot fail
	return owner
}

func (r *Receiver) savedLabel() []byte { return []byte(r.name + "\x00" + r.label()) }

// writeManifest stores the backlogs, after any of the previous process that were never resumed. It syncs the segments
// last, so that a slow disk costs only their protection against a power loss.
func (b *Budget) writeManifest(backlogs []spool.Backlog) error {
	if len(backlogs) == 0 && (b.config.Sync == 0 || len(b.saved) > 0) {
		return nil // there is no manifest, or it is still that of the previous process
	}
	m := spool.Manifest{Clean: true, Backlogs: append(b.unresumed(), backlogs...)}
	if err := b.syncs.do(func() error { return b.spool.Save(m) }, nil); err != nil || len(m.Backlogs) == 0 {
		return err
	}
	if err := b.syncs.do(b.spool.SyncSegments, nil); err != nil {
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

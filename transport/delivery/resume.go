package delivery

import (
	"bytes"
	"encoding/json"

	"floe/transport/delivery/internal/spool"
)

// resumed is a backlog of the previous process whose receiver still exists.
type resumed struct {
	receiver *Receiver
	owner    savedOwner
}

// Resume queues the backlogs that the previous process left in the spool. Call it once the replicated state is current,
// before the first event is published. Backlogs of receivers that were removed meanwhile are dropped.
func (h *Hub) Resume() {
	b := h.budget
	b.committing.Lock()
	defer b.committing.Unlock()
	if len(b.saved) == 0 {
		return
	}
	var all []resumed
	var queues []*Queue
	kept, dropped := 0, 0
	for _, backlog := range b.saved {
		var owner savedOwner
		known := json.Unmarshal(backlog.Owner, &owner) == nil
		events := len(owner.Held)
		for _, span := range backlog.Spans {
			events += span.Events()
		}
		r := h.find(&owner)
		restored := known && r != nil && r.restore(backlog.Spans, events)
		if restored {
			if len(owner.Held) == 0 { // the new manifest has to keep the note, for the case of another crash
				r.resumeSender(owner)
			}
			all, queues, kept = append(all, resumed{r, owner}), append(queues, r.queue), kept+events
			continue
		}
		dropped += events
		for _, span := range backlog.Spans {
			span.Release()
		}
	}
	b.saved = nil
	h.log.Info("delivering the events saved at the last stop", "events", kept, "receivers", len(all))
	if dropped > 0 {
		h.log.Warn("dropping saved events because their receivers no longer exist", "dropped", dropped)
		h.mu.Lock()
		h.gone.Offered += uint64(dropped)
		h.gone.Dropped[Removed] += uint64(dropped)
		h.mu.Unlock()
	}

	// The old manifest has to be replaced before anything that it lists is sent. With syncing, reservations see to that
	// for the spans, so a failure costs only the events that senders held.
	var err error
	if b.config.Sync == 0 {
		err = b.deleteManifest()
	} else if err = b.commit(b.planCommit(queues)); err != nil {
		b.manifestChanged()
	}
	if err != nil && b.config.Sync == 0 {
		b.health.lost(err)
	}
	for _, one := range all {
		one.start(err == nil)
	}
}

// start wakes the receiver's sender. If the old manifest was not replaced, it first drops what could be sent twice.
func (s resumed) start(replaced bool) {
	r := s.receiver
	if replaced && len(s.owner.Held) > 0 {
		r.resumeSender(s.owner)
	}
	if !replaced {
		r.Lose(len(s.owner.Held), QueueFull)
	}
	if !replaced && !r.queue.synced() {
		r.mu.Lock()
		r.queue.Clear(QueueFull)
		r.mu.Unlock()
	}
	r.queueChanged()
}

func (r *Receiver) resumeSender(owner savedOwner) {
	if sender, ok := r.sender.(Resumable); ok && owner.Note != nil {
		sender.Resume(owner.Held, owner.Note)
	}
}

// unresumed returns the backlogs of the previous process, until [Hub.Resume] has queued them.
func (b *Budget) unresumed() (backlogs []spool.Backlog) {
	for _, loaded := range b.saved {
		backlog := spool.Backlog{Owner: loaded.Owner}
		for _, span := range loaded.Spans {
			backlog.Ranges = append(backlog.Ranges, span.Range)
		}
		backlogs = append(backlogs, backlog)
	}
	return backlogs
}

// find opens the receiver that owns a saved backlog. It returns nil if that receiver no longer exists.
func (h *Hub) find(owner *savedOwner) *Receiver {
	t := h.TopicByID(owner.Topic)
	if t == nil || h.group.View().ClusterID != owner.Cluster {
		return nil
	}
	t.current()
	h.mu.Lock()
	defer h.mu.Unlock()
	if r := t.receivers[owner.Serial]; r != nil && r.toRMR == nil && bytes.Equal(r.savedLabel(), owner.Label) {
		return r
	}
	return nil
}

// restore queues a saved backlog. It reports false if the receiver is closed.
func (r *Receiver) restore(spans []*spool.Span, events int) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.state == closed {
		return false
	}
	r.queue.countOffered(events)
	for _, span := range spans {
		r.queue.appendSpan(span)
	}
	r.queue.trim()
	return true
}

package delivery

import (
	"bytes"
	"encoding/json"

	"floe/transport/delivery/internal/spool"
)

// Resume queues the backlogs that the last clean stop saved. Call it once the
// replicated state is current, before the first event is published. Backlogs of
// receivers that were removed meanwhile are dropped.
func (h *Hub) Resume() {
	b := h.budget
	b.writing.Lock()
	defer b.writing.Unlock()
	if len(b.saved) == 0 {
		return
	}
	err := b.writes.do(b.spool.Consume, nil)
	if err != nil {
		b.health.lost(err)
	}
	var resumed []*Receiver
	kept, dropped := 0, 0
	for _, backlog := range b.saved {
		var owner savedOwner
		known := json.Unmarshal(backlog.Owner, &owner) == nil
		events := len(owner.Held)
		for _, run := range backlog.Runs {
			events += run.Events
		}
		r := h.find(&owner)
		restored := err == nil && known && r != nil && r.restore(&owner, backlog.Runs, events)
		if restored {
			resumed, kept = append(resumed, r), kept+events
			continue
		}
		dropped += events
		for _, run := range backlog.Runs {
			run.File.Release()
		}
	}
	b.saved = nil
	h.log.Info("delivering the events saved at the last stop", "events", kept, "receivers", len(resumed))
	if dropped > 0 {
		h.log.Warn("dropping saved events because their receivers no longer exist", "dropped", dropped)
		h.mu.Lock()
		h.gone.Offered += uint64(dropped)
		h.gone.Dropped[Removed] += uint64(dropped)
		h.mu.Unlock()
	}
	for _, r := range resumed {
		r.queueChanged()
	}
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
func (r *Receiver) restore(owner *savedOwner, runs []*spool.Run, events int) bool {
	if s, ok := r.sender.(Resumable); ok && owner.Note != nil {
		s.Resume(owner.Held, owner.Note)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.state == closed {
		return false
	}
	r.queue.countOffered(events)
	for _, run := range runs {
		r.queue.appendRun(run)
	}
	r.queue.trim()
	return true
}

package delivery

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"
	"sync"
	"time"

	"floe/transport/delivery/internal/backlog"
	"floe/transport/internal/failed"
)

// These errors refuse the use of an [Orphan].
var (
	ErrHandingOver = errors.New("the node is stopping or handing over its backlogs")
	ErrNotDurable  = errors.New("the receiver is not durable, so it could lose the events")
)

// Orphan describes the durable backlog of a removed receiver, which is set aside.
type Orphan struct {
	// ID identifies the backlog until its events change or the node restarts. Requests for any other id fail with
	// [failed.ErrGone].
	ID     string
	Topic  string
	To     Recipient
	Events int
}

// Orphans lists the backlogs that are set aside, including those of the receivers that the current view lacks.
func (h *Hub) Orphans(ctx context.Context) (all []Orphan, err error) {
	h.sweep()
	h.settleOrphans(ctx, h.isRunning)
	for _, o := range h.budget.orphans.Load().list {
		topic, to := o.recipient()
		if !o.isSettled() {
			err = ctx.Err()
		} else if events := o.events(); events > 0 {
			all = append(all, Orphan{ID: o.id, Topic: topic, To: to, Events: events})
		}
	}
	return all, err
}

// Orphan returns the backlog with an id, if there is one.
func (h *Hub) Orphan(id string) (Orphan, bool) {
	o := h.findOrphan(id)
	if o == nil {
		return Orphan{}, false
	}
	topic, to := o.recipient()
	return Orphan{ID: id, Topic: topic, To: to, Events: o.events()}, true
}

func (h *Hub) findOrphan(id string) *orphan {
	for _, o := range h.budget.orphans.Load().list {
		if o.isSettled() && o.id == id {
			return o
		}
	}
	return nil
}

// readMarks maps the byte positions at which reads have ended to the numbers of the events there.
type readMarks struct{ sync.Map }

// ReadOrphan returns about maxBytes of a backlog as the lines of a file of failed events, and whether they are the last.
// position is 0, or the sum of the lengths of earlier results.
func (h *Hub) ReadOrphan(ctx context.Context, id string, position int64, maxBytes int) (lines []byte, last bool, err error) {
	o := h.findOrphan(id)
	if o == nil {
		return nil, false, failed.ErrGone
	}
	mark, known := o.marks.Load(position)
	if !known && position != 0 {
		return nil, false, failed.ErrGone
	}
	skip, _ := mark.(int64)

	entries, passed, err := o.cursor.Read(ctx, skip, maxBytes)
	if errors.Is(err, backlog.ErrChanged) || h.findOrphan(id) == nil {
		return nil, false, failed.ErrGone
	}
	if err != nil {
		return nil, false, fmt.Errorf("read the backlog: %w", err)
	}
	topic, to := o.recipient()
	for _, e := range entries {
		at := time.Unix(0, e.At+h.budget.store.Correction())
		lines = append(lines, h.config.Record(topic, to, at, (*Event)(e.Event).Parts())...)
	}

	last = passed == 0 || skip+passed >= int64(o.events())
	if !last {
		o.marks.Store(position+int64(len(lines)), skip+passed)
	}
	return lines, last, nil
}

// ReplayOrphan gives a backlog to the present receiver of the same name, ahead of that one's own events. It returns the
// number of events, without those that the receiver drops for their age. The error is [ErrReceiverGone] if there is no
// such receiver.
func (h *Hub) ReplayOrphan(id string) (events int, err error) {
	expired, err := h.countExpired(id)
	if err != nil {
		return 0, err
	}

	var adopter *Receiver
	events, err = h.takeOrphan(id, func(o *orphan) error {
		adopter = h.namesakeOf(o)
		switch {
		case adopter == nil:
			return ErrReceiverGone
		case !adopter.Durable():
			return ErrNotDurable
		}

		replayed := o.savedBacklog
		replayed.ReplayedUntil = h.budget.Now()
		adopter.adopt(&replayed)
		h.adoptions++
		return nil
	})
	if err != nil {
		return 0, err
	}
	h.startAdopters([]*Receiver{adopter})
	return events - expired, nil
}

// countExpired returns how many of an orphan's events exceed the maximum age of its topic. Those are its first.
func (h *Hub) countExpired(id string) (expired int, err error) {
	o := h.findOrphan(id)
	if o == nil {
		return 0, failed.ErrGone
	}
	topic, _ := o.recipient()
	maxAge := h.cluster.View().PolicyOf(topic).MaxAge
	if maxAge == 0 {
		return 0, nil
	}

	cutoff := h.budget.Now() - int64(maxAge)
	expired = sort.Search(o.events(), func(i int) bool {
		var entries []backlog.Entry
		if err == nil {
			entries, _, err = o.cursor.Read(context.Background(), int64(i), 1) // a hung disk times out
		}
		return len(entries) == 0 || entries[0].At >= cutoff
	})
	if errors.Is(err, backlog.ErrChanged) {
		return 0, failed.ErrGone
	}
	if err != nil {
		return 0, fmt.Errorf("read the backlog: %w", err)
	}
	return expired, nil
}

// namesakeOf opens the receiver that has the name of an orphan's, or returns nil. h.mu must be held.
func (h *Hub) namesakeOf(o *orphan) *Receiver {
	v := h.view()
	topic, _ := o.recipient()
	t := h.handle(v.Graph.Topic(topic))
	if t == nil {
		return nil
	}

	h.resumeSaved(v)
	t.build(v)
	for _, r := range t.receivers {
		if r.link == o.Link && bytes.Equal(r.identify().Label, o.Label) {
			return r
		}
	}
	return nil
}

// DiscardOrphan deletes a backlog, and returns the number of its events.
func (h *Hub) DiscardOrphan(id string) (events int, err error) {
	events, err = h.takeOrphan(id, func(o *orphan) error {
		o.cursor.Close()
		return nil
	})
	if err != nil {
		return 0, err
	}
	_ = h.budget.store.Commit() // it reports its errors, and repeats the change
	return events, nil
}

// takeOrphan passes an orphan to use under the hub's lock, and forgets it unless that fails.
func (h *Hub) takeOrphan(id string, use func(*orphan) error) (events int, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	o := h.findOrphan(id)
	switch {
	case o == nil:
		return 0, failed.ErrGone
	case !h.isRunning() || h.suspended || h.stopped:
		return 0, ErrHandingOver
	}

	events = o.events()
	if err := use(o); err != nil {
		return 0, err
	}
	left := slices.Clone(h.budget.orphans.Load().list)
	h.budget.setOrphans(slices.DeleteFunc(left, func(other *orphan) bool { return other == o }))
	return events, nil
}

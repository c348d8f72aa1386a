package delivery

import (
	"context"
	"errors"
	"fmt"
	"time"
)

func (p *reaper) addExhausted(r *Receiver, f Failure) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.exhausted[r] = f
	p.exhaustedAdded.Notify()
}

func setAsideAll(ctx context.Context, exhausted map[*Receiver]Failure) {
	for r, f := range exhausted {
		if ctx.Err() == nil {
			r.setAside(f)
		}
	}
}

var errNoRecord = errors.New("this node keeps no failed events")

// setAside writes the rejected event to a file, and only then removes it from the backlog.
func (r *Receiver) setAside(f Failure) {
	r.mu.Lock()
	ev, at := r.exhaustedEvent()
	r.mu.Unlock()
	if ev == nil {
		return
	}
	path, err := r.hub.budget.failed.Path(r.name, r.label()), errNoRecord
	if record := r.hub.config.Record; record != nil {
		err = r.hub.budget.setAside(path, record(r.name, at, ev.Parts()))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if still, _ := r.exhaustedEvent(); still != ev {
		return
	}
	if err != nil {
		r.act(r.failures.notStored(fmt.Errorf("the event cannot be set aside (%v): %w", err, f.Err), r.situation()))
		return
	}
	r.log.Error("an event that a subscriber kept failing on is set aside", "topic", r.name, "receiver", r.label(),
		"attempts", r.failures.repeats.attempts, "error", f.Err, "file", path)
	reason := Refused
	if errors.Is(f.Err, ErrTooLarge) {
		reason = TooLarge
	}
	r.queue.Lose(1, reason)
	r.reached()
	r.notified = false
	r.act(r.failures.stored())
}

// exhaustedEvent returns the rejected event with its arrival time, or nil if the receiver no longer has it. r.mu must be
// held.
func (r *Receiver) exhaustedEvent() (*Event, time.Time) {
	if r.failures.state == closed || r.failures.repeats.stage != storing || r.queue.inFlight != 1 {
		return nil, time.Time{}
	}
	e := (*r.queue.sent)[0]
	e.Event.Keep()
	return (*Event)(e.Event), time.Unix(0, e.At+r.queue.store.Correction())
}

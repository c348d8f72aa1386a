package delivery

import (
	"context"
	"errors"
	"fmt"
	"time"

	"floe/transport/delivery/internal/backlog"
	"floe/transport/internal/failed"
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

// notSetAside is the error for an event that stays in its backlog because it could not be written to its file.
type notSetAside struct{ reason error }

func (e notSetAside) Error() string {
	return fmt.Sprintf("the event cannot be set aside (%v)", e.reason)
}

func (e notSetAside) Unwrap() error { return e.reason }

// remedy returns the advice for the status. No policy helps here.
func (e notSetAside) remedy() string {
	if errors.Is(e.reason, backlog.ErrNoBeside) {
		return "repair the receiver, or make room with floe failed discard or a larger --spool-bytes"
	}
	return "repair the receiver or the spool"
}

// setAside writes the rejected event to a file, and only then removes it from the backlog.
func (r *Receiver) setAside(f Failure) {
	r.mu.Lock()
	ev, at := r.exhaustedEvent()
	r.mu.Unlock()
	if ev == nil {
		return
	}
	kind := failed.Kind{Link: r.link, TooLarge: errors.Is(f.Err, ErrTooLarge)}
	var path string
	loaded, err := r.Load(ev)
	if err == nil {
		path, err = r.writeFailed(kind, r.record(loaded, at))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if still, _ := r.exhaustedEvent(); still != ev {
		return
	}
	if err != nil {
		r.act(r.failures.notStored(fmt.Errorf("%w: %w", notSetAside{err}, f.Err), r.situation()))
		return
	}
	message, reason := "an event that a subscriber kept failing on is set aside", Refused
	if kind.TooLarge {
		message, reason = "an event that is too large for a receiver is set aside", TooLarge
	}
	r.log.Error(message, "topic", r.name, "receiver", r.label(), "link", r.link,
		"attempts", r.failures.repeats.attempts, "error", f.Err, "file", path)
	r.queue.Lose(1, reason)
	r.reached()
	r.notified = false
	r.act(r.failures.stored())
}

// writeFailed appends results of record to the receiver's file of failed events.
func (r *Receiver) writeFailed(kind failed.Kind, lines []byte) (path string, err error) {
	path = kind.Mark(r.hub.budget.failed.Path(r.name, r.queue.owner.Name))
	if lines == nil {
		return path, errNoRecord
	}
	return path, r.hub.budget.setAside(path, lines)
}

// record returns the line for an event in a file of failed events, or nil if this node keeps none.
func (r *Receiver) record(ev *Event, at time.Time) []byte {
	if r.hub.config.Record == nil {
		return nil
	}
	return r.hub.config.Record(r.name, Recipient{Identity: r.id, Link: r.link}, at, ev.Parts())
}

// exhaustedEvent returns the rejected event with its arrival time, or nil if the receiver no longer has it. r.mu must be
// held.
func (r *Receiver) exhaustedEvent() (*Event, time.Time) {
	if r.failures.state == closed || r.failures.repeats.stage != storing || r.queue.inFlight != 1 {
		return nil, time.Time{}
	}
	e := r.queue.sent.entries()[0]
	e.Event.Keep()
	return (*Event)(e.Event), time.Unix(0, e.At+r.queue.store.Correction())
}

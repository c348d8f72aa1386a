package delivery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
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

// Refusal is an event that is to be set aside, and the reason.
type Refusal struct {
	Event *Event
	Cause error
}

// failedEvent is a refusal on its way to the file of failed events.
type failedEvent struct {
	Refusal
	arrived time.Time
	// mayDrop is set if the event gets only spare room.
	mayDrop bool
	// err is why the event was not written, or nil.
	err error
}

// setAside moves the event that a subscriber or link keeps rejecting to the file of failed events.
func (r *Receiver) setAside(f Failure) {
	r.mu.Lock()
	ev := r.exhaustedEvent()
	r.mu.Unlock()
	if ev == nil {
		return
	}

	batch := r.keepInFlight([]Refusal{{Event: ev, Cause: f.Err}})
	if len(batch) == 0 {
		return
	}
	kind := failed.Kind{Link: r.link, TooLarge: errors.Is(f.Err, ErrTooLarge)}
	path, err := r.writeFailed(kind, batch)

	r.mu.Lock()
	defer r.mu.Unlock()
	if r.exhaustedEvent() != ev {
		return
	}
	if err != nil {
		r.act(r.failures.notStored(fmt.Errorf("%w: %w", err, f.Err), r.situation()))
		return
	}

	message, reason := "an event that a subscriber kept failing on is set aside", Refused
	if kind.TooLarge {
		message, reason = "an event that is too large for a receiver is set aside", TooLarge
	}
	r.log.Error(message, "topic", r.name, "receiver", r.label(), "link", r.link,
		"attempts", r.failures.repeats.attempts, "error", f.Err, "file", path)
	r.removeFailed(ev, reason)
	r.reached()
	r.notified = false
	r.act(r.failures.stored())
}

// exhaustedEvent returns the rejected event, or nil if the receiver no longer has it. r.mu must be held.
func (r *Receiver) exhaustedEvent() *Event {
	if r.failures.state == closed || r.failures.repeats.stage != storing || r.queue.inFlight != 1 {
		return nil
	}
	ev := (*Event)(r.queue.sent.entries()[0].Event)
	ev.Keep()
	return ev
}

// TrySetAside moves a queue group's events in flight to the file of failed events, and waits for one sync. After an error,
// they are all still in flight.
func (r *Receiver) TrySetAside(refused []Refusal) error {
	batch := r.keepInFlight(refused)
	if len(batch) == 0 {
		return nil
	}
	path, err := r.writeFailed(failed.Kind{}, batch)
	if err != nil {
		return err
	}
	r.log.Error("a batch of events that a queue group has failed on is set aside",
		"topic", r.name, "group", r.group, "events", len(batch), "error", listCauses(batch), "file", path)

	r.mu.Lock()
	defer r.mu.Unlock()
	if r.failures.state == closed {
		return nil
	}
	for _, e := range batch {
		r.removeFailed(e.Event, Refused)
	}
	r.reached()
	r.settle()
	return nil
}

// maxLoggedCauses limits the causes in the log line of one batch.
const maxLoggedCauses = 8

// listCauses returns the first distinct causes of a batch.
func listCauses(batch []failedEvent) string {
	var causes []string
	for _, e := range batch {
		cause := fmt.Sprint(e.Cause)
		if slices.Contains(causes, cause) {
			continue
		}
		if len(causes) == maxLoggedCauses {
			causes = append(causes, "and others")
			break
		}
		causes = append(causes, cause)
	}
	return strings.Join(causes, "; ")
}

// keepInFlight returns those of the events that are in flight. They stay valid if the receiver closes.
func (r *Receiver) keepInFlight(refused []Refusal) (batch []failedEvent) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.failures.state == closed {
		return nil
	}

	for _, refusal := range refused {
		if i := r.queue.indexOfSent(refusal.Event); i >= 0 {
			refusal.Event.Keep()
			arrived := time.Unix(0, r.queue.sent.entries()[i].At+r.queue.store.Correction())
			batch = append(batch, failedEvent{Refusal: refusal, arrived: arrived})
		}
	}
	return batch
}

// writeFailed appends all events to the receiver's file of failed events, or none. The error is a notSetAside.
func (r *Receiver) writeFailed(kind failed.Kind, batch []failedEvent) (path string, err error) {
	r.hub.budget.recording <- struct{}{}
	defer func() { <-r.hub.budget.recording }()

	var lines []byte
	for _, e := range batch {
		line, err := r.record(e)
		if err != nil {
			return "", notSetAside{err}
		}
		lines = append(lines, line...)
	}

	path = r.failedPath(kind)
	if err := r.hub.budget.setAside(path, lines); err != nil {
		return "", notSetAside{err}
	}
	return path, nil
}

func (r *Receiver) failedPath(kind failed.Kind) string {
	return kind.Mark(r.hub.budget.failed.Path(r.name, r.queue.owner.Name))
}

// record loads an event, and returns its line for a file of failed events.
func (r *Receiver) record(e failedEvent) ([]byte, error) {
	ev, err := r.Load(e.Event)
	if err != nil {
		return nil, err
	}
	if r.hub.config.Record == nil {
		return nil, errNoRecord
	}

	line := r.hub.config.Record(r.name, Recipient{Identity: r.id, Link: r.link}, e.arrived, ev.Parts())
	if line == nil {
		return nil, errNoRecord
	}
	return line, nil
}

// removeFailed removes an event in flight from the backlog, and counts it. r.mu must be held.
func (r *Receiver) removeFailed(ev *Event, reason Reason) {
	r.queue.moveToFront(ev)
	r.queue.Lose(1, reason)
}

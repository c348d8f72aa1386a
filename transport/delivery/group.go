package delivery

import (
	"errors"
	"fmt"
	"time"

	"floe/transport/internal/failed"
)

// The sender of a durable queue group reports these errors, so that the status can name the remedy.
var (
	// ErrNoWorker means that the group has no member on any node.
	ErrNoWorker = errors.New("the queue group has no worker")
	// ErrNoAck means that a worker has not answered an event in time.
	ErrNoAck = errors.New("no acknowledgement within --send-timeout; does the worker call Ack?")
)

// describeWorkers returns what a queue group suffers from, or "" if it keeps failing on an event.
func (a ailment) describeWorkers() string {
	switch {
	case a.condition == repeating || a.condition == stuck:
		return ""
	case a.condition == silent || errors.Is(a.cause, ErrNoAck):
		return "has workers that do not acknowledge its events; check that they call Ack, and InProgress during long work"
	case errors.Is(a.cause, ErrNoWorker):
		return "has no worker; its events wait until one connects, or until you remove it with floe group remove"
	}
	return fmt.Sprintf("repeats an event: %q", fmt.Sprint(a.cause))
}

// SetAside moves an event in flight to the file of failed events, because its subscriber has refused it permanently. It
// waits for the disk. If the event cannot be written, it is rejected instead.
func (r *Receiver) SetAside(ev *Event, cause error) {
	r.mu.Lock()
	i := -1
	if r.failures.state != closed {
		i = r.queue.indexOfSent(ev)
	}
	if i < 0 {
		r.mu.Unlock()
		return
	}
	ev.Keep() // the receiver may close during the write
	at := time.Unix(0, r.queue.sent.entries()[i].At+r.queue.store.Correction())
	r.mu.Unlock()
	path, err := r.writeFailed(failed.Kind{}, ev, at)
	if err != nil {
		r.Reject(Failure{Unreachable, fmt.Errorf("the event cannot be set aside (%v): %w", err, cause)}, ev)
		return
	}
	r.log.Error("an event that a subscriber has refused is set aside", "topic", r.name, "receiver", r.label(), "error", cause, "file", path)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.failures.state != closed {
		r.queue.moveToFront(ev)
		r.queue.Lose(1, Refused)
		r.reached()
		r.settle()
	}
}

// RetryNow ends the receiver's backoff, if it is in one.
func (r *Receiver) RetryNow() {
	r.mu.Lock()
	due := r.failures.state == waiting && r.timer.Stop()
	r.mu.Unlock()
	if due {
		r.resume()
	}
}

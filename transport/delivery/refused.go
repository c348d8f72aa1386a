package delivery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"floe/transport/delivery/internal/backlog"
	"floe/transport/internal/failed"
)

// Without Retry, an event on which a subscriber throws is set aside at once. It stays in flight until a batch of such events
// is written, and later events go on meanwhile. They get only spare room, so that a subscriber that always throws neither
// stops nor has its publishers refused. Beyond that room they are dropped, unless they were replayed.

const (
	// maxRefused is the number of events that may await their write before the subscriber gets no more.
	maxRefused = 4096
	// refusedBytes is about the size of one write.
	refusedBytes = 4 << 20
)

// spareRoom returns the bytes that may still be set aside without a user's or a worker's request. It can be negative.
func (b *Budget) spareRoom() int64 {
	_, limit := b.store.Spool()
	return limit/4 - b.failed.Bytes() - b.orphans.Load().bytes
}

// noteReplay records that the events which arrived up to a time may be replayed ones.
func (r *Receiver) noteReplay(until int64) {
	for known := r.replayedUntil.Load(); known < until && !r.replayedUntil.CompareAndSwap(known, until); {
		known = r.replayedUntil.Load()
	}
}

// mayDrop reports whether an event in flight may be dropped for lack of spare room. r.mu must be held.
func (r *Receiver) mayDrop(ev *Event) bool {
	i := r.queue.indexOfSent(ev)
	return i < 0 || r.queue.sent.entries()[i].At > r.replayedUntil.Load()
}

// refuse schedules an event in flight to be set aside. r.mu must be held.
func (r *Receiver) refuse(refusal Refusal) {
	hasRoom := r.hub.budget.spareRoom() > int64(len(refusal.Event.Tail))
	if r.hub.config.Record == nil || !hasRoom && r.mayDrop(refusal.Event) {
		r.dropRefused(refusal)
		r.reached()
		r.settle()
		return
	}

	refusal.Event.Keep()
	r.refused = append(r.refused, refusal)
	p := r.hub.reaper
	p.mu.Lock()
	defer p.mu.Unlock()
	p.refusing[r] = Failure{}
	p.refusingAdded.Notify()
}

// dropRefused needs r.mu.
func (r *Receiver) dropRefused(refusal Refusal) {
	r.removeFailed(refusal.Event, Refused)
	r.reportLoss(lostByRefusal, 1, fmt.Sprint(refusal.Cause))
}

func setAllRefusedAside(ctx context.Context, refusing map[*Receiver]Failure) {
	for r := range refusing {
		r.mu.Lock()
		left := len(r.refused)
		r.mu.Unlock()

		for left > 0 && ctx.Err() == nil {
			left -= r.setRefusedAside(left)
		}
		r.wakeIfQueued() // it may have reached maxRefused
	}
}

// setRefusedAside gives an outcome to one or more of the first n refused events, and returns their number.
func (r *Receiver) setRefusedAside(n int) int {
	r.mu.Lock()
	first := r.refused[:n]
	r.mu.Unlock()
	batch := r.keepInFlight(first)
	if len(batch) < n { // the receiver is closed, and its cursor has the events
		return n
	}

	path := r.failedPath(failed.Kind{})
	batch = r.writeInSpareRoom(path, batch)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.refused = r.refused[len(batch):]
	if len(r.refused) == 0 {
		r.refused = nil
	}
	if r.failures.state != closed {
		r.finishRefused(batch, path)
	}
	return len(batch)
}

// writeInSpareRoom appends the first events to a file, as far as they have room, and returns those with their outcomes.
func (r *Receiver) writeInSpareRoom(path string, refused []failedEvent) (batch []failedEvent) {
	var lines []byte
	room := r.hub.budget.spareRoom()
	for _, e := range refused {
		r.mu.Lock()
		e.mayDrop = r.mayDrop(e.Event)
		r.mu.Unlock()

		line, err := r.record(e)
		switch {
		case err != nil:
			e.err = err
		case e.mayDrop && int64(len(lines)+len(line)) > room:
			e.err = backlog.ErrNoBeside
		default:
			lines = append(lines, line...)
		}
		batch = append(batch, e)
		if len(lines) >= refusedBytes {
			break
		}
	}
	if len(lines) == 0 {
		return batch
	}

	err := r.hub.budget.setAside(path, lines)
	for i := range batch {
		batch[i].err = cmp.Or(batch[i].err, err)
	}
	return batch
}

// finishRefused removes the events of a batch from the backlog, or has them repeated. r.mu must be held.
func (r *Receiver) finishRefused(batch []failedEvent, path string) {
	var written, kept []failedEvent
	for _, e := range batch {
		switch {
		case e.err == nil:
			r.removeFailed(e.Event, Refused)
			written = append(written, e)
		case e.mayDrop && errors.Is(e.err, backlog.ErrNoBeside):
			r.dropRefused(e.Refusal)
		default:
			kept = append(kept, e)
		}
	}

	const message = "an event that a subscriber has failed on is set aside"
	if len(written) > 0 {
		if withheld, ok := r.hub.refusalLines.May(message, r.serial, time.Now()); ok {
			r.log.Error(message, "topic", r.name, "receiver", r.label(), "events", len(written), "error", written[0].Cause,
				"file", path, "suppressed", withheld)
		}
	}
	if len(kept) == 0 {
		r.reached()
		r.settle()
		return
	}
	cause := fmt.Errorf("%w: %w", notSetAside{kept[0].err}, kept[0].Cause)
	r.act(r.failures.kept(cause, kept[0].Event.core().Checksum(), len(kept), r.situation()))
}

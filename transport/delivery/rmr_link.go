package delivery

import (
	"errors"
	"time"

	"floe/fsm"
	"floe/topics"
)

// Unsent is the error for an event that cannot be sent as an RMR message.
type Unsent struct {
	// Reason is the reason under which the drop is counted.
	Reason Reason
	// Text is a human-readable description.
	Text string
}

// Error returns e.Text.
func (e *Unsent) Error() string { return e.Text }

var errNoMessages = &Unsent{Reason: Refused, Text: "this node sends no messages"}

var errInCopy = &Unsent{Reason: Refused, Text: "this cluster is a restored copy in standby"}

// messageLink sends the events of a link as RMR messages. It needs no queue, because the relay has one per endpoint.
type messageLink struct {
	to   topics.Messages
	send func(to topics.Messages, ev *Event) error
}

// sendAsMessage passes an event to the relay and counts the outcome.
func (r *Receiver) sendAsMessage(ev *Event, t *Traced) {
	ev.Keep()
	err := error(errNoMessages)
	if r.hub.inCopy.Load() {
		err = errInCopy
	} else if r.toRMR.send != nil {
		err = r.toRMR.send(r.toRMR.to, ev)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	var offer *Offer
	if t != nil {
		offer = t.addOffer(r)
	}
	if r.failures.state == closed {
		return
	}
	r.queue.inFlight++
	reason := Refused
	if err == nil {
		r.queue.Done(1)
	} else {
		var unsent *Unsent
		if errors.As(err, &unsent) {
			reason = unsent.Reason
		}
		r.queue.Lose(1, reason)
		r.failures.noteError(truncateError(err), time.Now())
	}
	if offer != nil {
		offer.endMessage(err, reason)
	}
}

// noSender is the Sender of a receiver that never queues events.
type noSender struct{}

func (noSender) Ready(*Burst) {}
func (noSender) Urge()        {}
func (noSender) Close()       {}

// DeliverMessage delivers an event made from an RMR message to the topic's subscribers on all nodes. The event crosses
// no link, whatever its cost. If the topic does not exist, the error is an *fsm.Refusal.
func (h *Hub) DeliverMessage(topic string, ev *Event) error {
	t := h.Topic(topic)
	if t == nil {
		return &fsm.Refusal{Kind: topics.ErrNoTopic, Name: topic}
	}
	h.budget.Enforce(t.arrive(ev, nil, AsMessage)) // RMR senders get no backpressure
	return nil
}

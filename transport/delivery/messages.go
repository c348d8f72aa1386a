package delivery

import (
	"errors"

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

// messageLink sends the events of a link as RMR messages. It needs no queue, because the relay has one per endpoint.
type exit struct {
	to   topics.Messages
	send func(to topics.Messages, ev *Event) error
}

// sendAsMessage passes an event to the relay and counts the outcome.
func (r *Receiver) leave(ev *Event, t *Traced) {
	ev.Keep()
	err := error(errNoMessages)
	if r.exit.send != nil {
		err = r.exit.send(r.exit.to, ev)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if t != nil {
		t.before(ev, r)
	}
	if r.state == closed {
		return
	}
	r.queue.pass(1)
	reason := Refused
	if err == nil {
		r.queue.Done(1)
	} else {
		var unsent *Unsent
		if errors.As(err, &unsent) {
			reason = unsent.Reason
		}
		r.queue.Lose(1, reason)
		r.lastErr, r.lastFail = brief(err), r.hub.now()
	}
	if t != nil {
		t.handed(r, err, reason)
	}
}

// noSender is the Sender of a receiver that never queues events.
type idle struct{}

func (idle) Ready(*Burst) {}
func (idle) Urge()        {}
func (idle) Close()       {}

// DeliverMessage delivers an event made from an RMR message to the topic's subscribers on all nodes. The event crosses
// no link, whatever its cost. If the topic does not exist, the error is an *fsm.Refusal.
func (h *Hub) DeliverMessage(topic string, ev *Event) error {
	t := h.Topic(topic)
	if t == nil {
		return &fsm.Refusal{Kind: topics.ErrNoTopic, Name: topic}
	}
	t.arrive(ev, nil, AsMessage)
	h.budget.Enforce(ev) // RMR senders get no backpressure
	return nil
}

package delivery

import (
	"context"
	"errors"
	"time"

	"floe/cluster/wake"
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

// NoRoom is the error for an event that has to wait until the endpoints of its message type have caught up.
type NoRoom struct {
	// Freed is closed when another attempt is worthwhile. Without that, the next one follows after a short time.
	Freed <-chan struct{}
}

// Error implements error.
func (*NoRoom) Error() string { return "no room for the message" }

// ErrMessagesStopped is the error for an event that has to stay queued because this node is stopping.
var ErrMessagesStopped = errors.New("this node has stopped sending messages")

var errNoMessages = &Unsent{Reason: Refused, Text: "this node sends no messages"}

const (
	// A messageSender takes at most this many events and bytes at a time.
	messageBatch      = 64
	messageBatchBytes = 64 << 10
	// roomRecheck is how soon a waiting link notices a new route, or an endpoint that has stopped reading.
	roomRecheck = 100 * time.Millisecond
)

// messageSender is the [Sender] of a link to an RMR message type. It has no event in flight while it waits, so its whole
// backlog can expire, be saved or be handed over.
type messageSender struct {
	receiver *Receiver
	to       topics.Messages
	ctx      context.Context // canceled by Close
	cancel   context.CancelFunc
}

func newMessageSender(r *Receiver, to topics.Messages) *messageSender {
	ctx, cancel := context.WithCancel(context.Background())
	return &messageSender{receiver: r, to: to, ctx: ctx, cancel: cancel}
}

func (s *messageSender) Ready(*Burst) { go s.run() }
func (s *messageSender) Urge()        {}
func (s *messageSender) Close()       { s.cancel() }

// Datagram implements datagramSender. RMR acknowledges nothing, so the link cannot be durable.
func (s *messageSender) Datagram() bool { return true }

// run sends events until there are none to take.
func (s *messageSender) run() {
	r := s.receiver
	var batch []*Event
	for {
		batch = r.Take(batch[:0], messageBatch, messageBatchBytes)
		if len(batch) == 0 && r.Rest() {
			return
		}

		err := s.sendBatch(batch)
		if full, ok := errors.AsType[*NoRoom](err); ok {
			wake.After(s.ctx, roomRecheck, full.Freed)
		} else if err != nil {
			r.suspend() // a stop must not wait for this backlog
		}
	}
}

// sendBatch reports the outcome of each event. At a *NoRoom or ErrMessagesStopped, it puts the remaining events back into
// the queue, and returns that error.
func (s *messageSender) sendBatch(batch []*Event) error {
	r := s.receiver
	for i, ev := range batch {
		err := s.send(ev)
		if err == nil {
			r.Done(1)
			continue
		}

		if _, full := errors.AsType[*NoRoom](err); full || errors.Is(err, ErrMessagesStopped) {
			r.Return(batch[i:])
			return err
		}
		r.loseUnsent(err)
	}
	return nil
}

func (s *messageSender) send(ev *Event) error {
	send := s.receiver.hub.config.Messages
	if send == nil {
		return errNoMessages
	}
	return send(s.to, ev)
}

// loseUnsent drops the oldest event in flight, and keeps the error for the status. It begins no outage.
func (r *Receiver) loseUnsent(err error) {
	reason := Refused
	if unsent, ok := errors.AsType[*Unsent](err); ok {
		reason = unsent.Reason
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if r.failures.state != closed {
		r.lose(1, reason)
		r.failures.noteError(truncateError(err), time.Now())
	}
}

// DeliverMessage delivers an event made from an RMR message to the topic's subscribers on all nodes. The event crosses
// no link, whatever its cost. If the topic does not exist, the error is an *fsm.Refusal.
func (h *Hub) DeliverMessage(topic string, ev *Event) error {
	t := h.Topic(topic)
	if t == nil {
		return &fsm.Refusal{Kind: topics.ErrNoTopic, Name: topic}
	}
	h.budget.Enforce(t.arrive(ev.MarkOneway(), nil, AsMessage)) // RMR senders get no backpressure
	return nil
}

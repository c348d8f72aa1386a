package delivery

import "floe/topics"

// Sender writes the events of one receiver to the network. Protocol adapters implement it. Publishers and timers call
// its methods, so none may block.
type Sender interface {
	// Ready signals that events are waiting. The sender takes events until [Receiver.Rest] returns true, and Ready is
	// not called again before that. A connected sender may leave the write to b, which may be nil.
	Ready(b *Burst)
	// Urge tells a batching sender to send now, because the queue is half full or the node is stopping.
	Urge()
	// Close tells the sender to stop and to release the receiver. It may still report the outcome of in-flight events.
	Close()
}

// Windowed is a [Sender] that can have several events in flight.
type Windowed interface {
	// Window returns the maximum number of in-flight events. That many events are exempt from the [Limits], even while
	// the sender is still connecting.
	Window() int
}

// Resumable is a [Sender] whose state survives a clean restart.
type Resumable interface {
	// Suspend is called after the sender's connections are closed. It returns the events that the sender has taken and
	// must send again, and opaque state of its own.
	Suspend() (held []*Event, note []byte)
	// Resume passes the results of Suspend to the new sender after the restart, before any call of Ready.
	Resume(held []*Event, note []byte)
}

// Opener creates senders. Even an unusable subscription or link gets one, which calls [Receiver.Fail] on Ready. The
// methods must not block and must not call back into the receiver.
type Opener interface {
	Subscriber(r *Receiver, t *topics.Topic, s *topics.Subscription) Sender
	Link(r *Receiver, t *topics.Topic, l *topics.Link) Sender
}

// Class is the kind of a delivery failure.
type Class int

const (
	// Unreachable means that the connection could not be made, broke or timed out.
	Unreachable Class = iota
	// Unwilling means that the receiver replied with an error.
	Unwilling
	// Hard means that the receiver is permanently gone. It is removed without retries.
	Hard
)

// Failure describes a failed delivery attempt.
type Failure struct {
	Class Class
	Err   error
}

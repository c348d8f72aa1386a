package delivery

import (
	"bytes"
	"math"
	"strings"
	"time"

	"floe/topics"
	"floe/transport/delivery/internal/backlog"
)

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

// batcher is a [Sender] that holds events back on purpose. Its receiver is not behind until that time has passed.
type batcher interface{ FlushDelay() time.Duration }

// sizeLimited is a [Sender] that cannot send events whose tail is longer than MaxTail.
type sizeLimited interface{ MaxTail() int }

// crashNoter is a [Resumable] sender with state that is also useful after a crash. CrashNote may be called at any time,
// and returns a note for Resume, or nil.
type crashNoter interface{ CrashNote() []byte }

// clusterLink is a [Sender] that may lead to another floe cluster.
type clusterLink interface {
	// Cluster returns the id of that cluster, or "". It takes no lock.
	Cluster() string
}

// recaller is a [Sender] that can give up waiting for replies, so that a slow receiver does not delay a hand-over.
type recaller interface {
	// Recall returns those events in flight that may be repeated: durable ones, and those for another floe cluster.
	Recall()
}

// rechecker is the [Sender] of a link that can find out without an event whether its outage is over.
type rechecker interface {
	// Recheck starts such a check. If it succeeds, the sender calls [Receiver.Done] for no events.
	Recheck()
}

// Opener creates senders. Even an unusable subscription or link gets one, which calls [Receiver.Fail] on Ready. The
// methods must not block and must not call back into the receiver.
type Opener interface {
	Subscriber(r *Receiver, t *topics.Topic, s *topics.Subscription) Sender
	Link(r *Receiver, t *topics.Topic, l *topics.Link) Sender
	// HandoverNote returns the note for each event to a cluster that another node sends in place of this one.
	HandoverNote(cluster string) []byte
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
	// Unsupported means that this node lacks the means to reach the receiver, such as a transport or a working locator.
	// The receiver is retried, and never removed for that.
	Unsupported
)

// Failure describes a failed delivery attempt.
type Failure struct {
	Class Class
	Err   error
}

// Finisher is a [Windowed] sender that makes a last attempt for a subscriber whose queue reached its limit before a
// connection was made. In that case IceStorm has already passed one window of events to Ice, and they arrive although
// the subscriber is removed.
type Finisher interface {
	// Finish is called before Close with the tails of those events, and must not block. Like all events in flight at a
	// removal, they count as dropped.
	Finish(tails [][]byte)
}

// takeWindow returns copies of the first window of events. r.mu must be held.
func (r *Receiver) takeWindow() (tails [][]byte) {
	for _, ev := range r.queue.Take(nil, r.window, math.MaxInt) {
		tails = append(tails, bytes.Clone(ev.Tail))
	}
	return tails
}

// maxErrorText limits the length of a failure's text, in bytes. The text may come from a remote peer, and ends up in
// the log, in the status of all nodes and in Raft.
const maxErrorText = 500

// truncateError returns err with its text cut to maxErrorText.
func truncateError(err error) error {
	if err == nil {
		return nil
	}
	text := err.Error()
	if len(text) <= maxErrorText {
		return err
	}
	return &truncatedError{strings.ToValidUTF8(text[:maxErrorText], "") + "...", err}
}

type truncatedError struct {
	text string
	err  error
}

func (e *truncatedError) Error() string { return e.text }
func (e *truncatedError) Unwrap() error { return e.err }

// Flusher is a connection with pending output. Neither method may block.
type Flusher interface {
	// Flush writes as much as it can, and leaves the rest to the connection's own goroutine.
	Flush()
	// Wake leaves all writing to the connection's own goroutine.
	Wake()
}

// busyFlushes is the number of connections that a busy [Burst] writes to on its own goroutine.
const busyFlushes = 16

// Burst collects the connections that got output while a protocol adapter processed one read. The adapter's goroutine
// then writes to each of them once, with [Burst.Flush]. That avoids waking another goroutine, which costs more than
// sending a single event.
//
// The zero value is ready for use by one goroutine. With a nil *Burst, each connection wakes its own goroutine.
type Burst struct {
	// Publisher becomes the [latest.Value.Publisher] of the values that the burst's events make.
	Publisher uint32

	due  []Flusher
	busy bool

	// For durable topics; see Accepted.
	last               admission
	unstarted, awaited backlog.Ticket
}

// Later adds a connection to be flushed. If b is nil it returns false, and the connection must flush itself.
func (b *Burst) Later(f Flusher) bool {
	if b == nil {
		return false
	}
	b.due = append(b.due, f)
	return true
}

// SetBusy records whether more input is waiting behind the read that is being processed. Writing to many connections
// would delay that input, and each write would carry little: in a large queue group, about one message. So while b is
// busy, Flush wakes all but the first few connections, whose output accumulates until their goroutines run. Without
// waiting input nothing accumulates, and waking them would only cost more.
func (b *Burst) SetBusy(busy bool) { b.busy = busy }

// Flush flushes the collected connections.
func (b *Burst) Flush() {
	b.unstarted.Start()
	b.unstarted = backlog.Ticket{}
	for i, f := range b.due {
		b.due[i] = nil
		if b.busy && i >= busyFlushes {
			f.Wake()
		} else {
			f.Flush()
		}
	}
	b.due = b.due[:0]
}

package relay

import "floe/transport/internal/tally"

// Reason is the reason why a message, or one of its copies, was dropped.
type Reason int

// The reasons, in the order of Counts.Dropped.
const (
	// NoEntry means that the table has no entry for the message or, on a listener for topics, none that names a topic.
	NoEntry Reason = iota
	// UnknownMEID means that the message's MEID has no owner.
	UnknownMEID
	// DeadEndpoint means that the endpoint is unreachable, or that the only destinations are the sender itself and this
	// cluster's listeners.
	DeadEndpoint
	// QueueFull means that the endpoint's queue was at its limit.
	QueueFull
	// NoSender means that the message arrived on an outbound connection and matches no remembered request, or that the
	// requester has disconnected.
	NoSender
	// NotAllowed means that Config.Access denies the message's type from the sender's address, or that the address's
	// grant lacks the topic.
	NotAllowed
	// NoTopic means that the route names a topic that does not exist.
	NoTopic
	// TooLarge means that the message is too large for an event.
	TooLarge
	// Stopped means that this node stopped while the message was queued.
	Stopped

	reasons
)

var reasonNames = [reasons]string{
	"no_entry", "unknown_meid", "dead_endpoint", "queue_full", "no_sender", "not_allowed", "no_topic", "too_large",
	"stopped",
}

// String returns the label used in metrics.
func (r Reason) String() string { return reasonNames[r] }

// Reasons returns all reasons.
func Reasons() []Reason { return tally.Reasons(reasons) }

// Counts holds message counters, in which each copy counts separately: Offered, Delivered (completely written to the
// socket, or published), Dropped (indexed by [Reason]) and Queued (waiting or being written).
// Offered = Delivered + Lost() + Queued always holds.
type Counts tally.Counts[[reasons]uint64]

type sharedCounts = tally.Counts[[reasons]uint64]

// Lost returns the sum of Dropped.
func (c Counts) Lost() uint64 { return sharedCounts(c).Lost() }

func (c *Counts) add(other Counts) { (*sharedCounts)(c).Add(sharedCounts(other)) }

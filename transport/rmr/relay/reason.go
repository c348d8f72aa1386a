package relay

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
	// NotAllowed means that Config.Access denies the message's type from the sender's address.
	NotAllowed
	// NoTopic means that the route names a topic that does not exist.
	NoTopic
	// TooLarge means that the message is too large for an event.
	TooLarge
	// Stopped means that this node stopped while the message was queued.
	Stopped

	reasons
)

var reasonNames = [reasons]string{"no_entry", "unknown_meid", "dead_endpoint", "queue_full", "no_sender", "not_allowed", "no_topic", "too_large", "stopped"}

// String returns the label used in metrics.
func (r Reason) String() string { return reasonNames[r] }

// Reasons returns all reasons.
func Reasons() []Reason {
	all := make([]Reason, reasons)
	for i := range all {
		all[i] = Reason(i)
	}
	return all
}

// Counts are messages, each copy of which counts by itself. At every moment
// Offered = Delivered + the sum of Dropped + Queued.
type Counts struct {
	Offered uint64
	// Delivered were wholly handed to the system for sending, or published.
	Delivered uint64
	Dropped   [reasons]uint64
	// Queued wait or are being written.
	Queued uint64
}

// Lost returns the sum of Dropped.
func (c Counts) Lost() uint64 {
	sum := uint64(0)
	for _, n := range c.Dropped {
		sum += n
	}
	return sum
}

func (c *Counts) add(o Counts) {
	c.Offered += o.Offered
	c.Delivered += o.Delivered
	c.Queued += o.Queued
	for i, n := range o.Dropped {
		c.Dropped[i] += n
	}
}

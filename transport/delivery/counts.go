package delivery

import "floe/transport/internal/tally"

// Counts holds the event counters of a receiver since it was opened. Offered = Delivered + Lost() + Queued always holds.
type Counts struct {
	Offered, Delivered uint64
	// Dropped is indexed by [Reason].
	Dropped [reasons]uint64
	// Queued counts the events that are waiting or in flight.
	Queued uint64
	// Expired counts the events that were dropped for the maximum age of a policy.
	Expired uint64
}

// ExpiredLabel is the label of Counts.Expired among those of the reasons.
const ExpiredLabel = "expired"

// Lost returns the sum of Dropped and Expired.
func (c Counts) Lost() uint64 {
	return tally.Counts[[reasons]uint64]{Dropped: c.Dropped}.Lost() + c.Expired
}

func (c *Counts) add(other Counts) {
	c.Offered += other.Offered
	c.Delivered += other.Delivered
	c.Queued += other.Queued
	c.Expired += other.Expired
	for i, n := range &other.Dropped {
		c.Dropped[i] += n
	}
}

// Reason is the reason why an event was dropped.
type Reason int

// The reasons, in the order of Counts.Dropped.
const (
	// QueueFull means that the queue or the budget was at its limit.
	QueueFull Reason = iota
	// Removed means that the receiver was removed while the event was queued.
	Removed
	// Doubtful means that the connection broke after the event was written and before it was acknowledged. It may have
	// been executed, so it is not sent again.
	Doubtful
	// Refused means that the receiver replied with an error.
	Refused
	// TooLarge means that the event exceeds the receiver's maximum message size.
	TooLarge
	// BadMEID means that the MEID in the event's context is not valid in an RMR message.
	BadMEID
	// Stopped means that this node stopped while the event was queued.
	Stopped

	reasons
)

var reasonNames = [reasons]string{"queue_full", "removed", "doubtful", "refused", "too_large", "bad_meid", "stopped"}

// String returns the label used in metrics.
func (r Reason) String() string { return reasonNames[r] }

// Reasons returns all reasons.
func Reasons() []Reason { return tally.Reasons(reasons) }

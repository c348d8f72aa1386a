// Package tally has the counters that the event queues of package delivery and the message queues of package relay
// share. Each of them defines its own drop reasons. Start with [Counts].
package tally

// Drops is an array of counters, indexed by delivery.Reason or by relay.Reason.
type Drops interface{ [7]uint64 | [9]uint64 }

// Counts are the counters of one queue, or their sum over several. Offered = Delivered + Lost() + Queued always holds.
type Counts[D Drops] struct {
	Offered   uint64
	Delivered uint64
	Dropped   D
	Queued    uint64 // waiting or in flight
}

// Lost returns the sum of Dropped.
func (c Counts[D]) Lost() (sum uint64) {
	for i := range len(c.Dropped) {
		sum += c.Dropped[i]
	}
	return sum
}

// Add adds other to c.
func (c *Counts[D]) Add(other Counts[D]) {
	c.Offered += other.Offered
	c.Delivered += other.Delivered
	c.Queued += other.Queued
	for i := range len(c.Dropped) {
		c.Dropped[i] += other.Dropped[i]
	}
}

// Reasons returns the reasons from 0 to n-1.
func Reasons[R ~int](n R) []R {
	all := make([]R, n)
	for i := range all {
		all[i] = R(i)
	}
	return all
}

package delivery

// Counts are a receiver's events since it was opened. At every moment
// Offered = Delivered + the sum of Dropped + Queued.
type Counts struct {
	Offered   uint64
	Delivered uint64
	Dropped   [reasons]uint64
	// Queued counts the events that wait and those under way.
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

// add adds the counts of another receiver.
func (c *Counts) add(o Counts) {
	c.Offered += o.Offered
	c.Delivered += o.Delivered
	c.Queued += o.Queued
	for i, n := range o.Dropped {
		c.Dropped[i] += n
	}
}

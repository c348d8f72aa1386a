package cluster

import "time"

// StopBy limits the optional steps of the coming stop, the leadership transfer
// and the gossip farewell, so that Run returns by the deadline. Call it before
// Run's context ends.
func (n *Node) StopBy(deadline time.Time) {
	if h := n.half.Load(); h != nil {
		h.stopBy.Store(&deadline)
	}
}

// stopTime returns how long a step of the stop may take that would like to have
// wish. It is never zero, which memberlist takes for no limit.
func (h *half) stopTime(wish time.Duration) time.Duration {
	if deadline := h.stopBy.Load(); deadline != nil {
		wish = min(wish, time.Until(*deadline)*3/4)
	}
	// A transfer between healthy nodes is worth a moment even when time is up.
	return max(wish, 100*time.Millisecond)
}

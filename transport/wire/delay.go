package wire

import "time"

// lateInARow is how many late acknowledgements show that a path has changed.
const lateInARow = 3

// pathDelay learns that the path of an open connection has become longer. The
// kernel reports the old round trip time for five minutes, during which the
// window would take the new delay for a queue and stay at its minimum.
type pathDelay struct {
	rtt      time.Duration // 0: the kernel's figure holds
	late     int           // acknowledgements in a row
	shortest time.Duration // of those
}

// observe takes in an acknowledgement that came after between least and most,
// while the window had that size and assumed that round trip time.
func (p *pathDelay) observe(least, most, assumed time.Duration, size int) {
	p.rtt = min(p.rtt, most)
	margin := queueing
	if p.rtt > queueing/2 {
		margin *= 2 // or connections that share a link would keep adopting each other's queues
	}
	if size > windowMin || least <= assumed+margin {
		p.late = 0
		return
	}
	if p.late == 0 || least < p.shortest {
		p.shortest = least
	}
	if p.late++; p.late == lateInARow {
		p.rtt, p.late = p.shortest-queueing/5, 0
	}
}

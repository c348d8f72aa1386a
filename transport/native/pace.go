package native

import (
	"time"
)

// A publisher that outruns its subscribers only builds backlogs. They fall out of the CPU caches, and building them
// takes CPU time that the subscribers may need. So after every paceBytes, a publisher pauses for one millisecond per
// paceStep of backlog, up to maxPause. That still allows about 20 MB/s.
//
// The pause depends on the shortest queue, so a slow subscriber does not hold back the others. A longer queue counts
// only during the first catchUpTime after it fell behind. A queue that was not read for stalledAfter is ignored.
//
// A stream from another node never pauses, because it carries other subjects too. The pause is instead requested from
// that node, which applies it to the publishers of the matching subjects.
const (
	paceBytes    = 256 << 10
	paceStep     = 1 << 20
	maxPause     = 12 * time.Millisecond
	catchUpTime  = 500 * time.Millisecond
	stalledAfter = 50 * time.Millisecond
)

// pressure is the backpressure that one queue puts on a publisher.
type pressure struct {
	pause      time.Duration
	catchingUp bool
	stalled    bool
}

// pressureMeter tracks the progress of a queue's reader. Its times come from Budget.Now.
type pressureMeter struct {
	position uint64
	moved    int64 // when the reader was last seen to advance
	keptUp   int64 // when the queue was last shorter than paceStep
}

// measure returns the pressure of a queue after an offer.
func (m *pressureMeter) measure(position uint64, bytes int, now int64) pressure {
	if position != m.position {
		m.position, m.moved = position, now
	}
	if bytes < paceStep {
		m.keptUp = now
		return pressure{}
	}
	return pressure{
		pause:      min(maxPause, time.Duration(bytes/paceStep)*time.Millisecond),
		catchingUp: now-m.keptUp < int64(catchUpTime),
		stalled:    now-m.moved > int64(stalledAfter),
	}
}

// pacer decides on the pauses of one publisher.
type pacer struct {
	ahead int // bytes offered since the last pause

	// These summarize the pressure of the queues that received the current messages.
	queues            int
	shortest, catchUp time.Duration
}

func (p *pacer) note(l pressure) {
	if l.stalled {
		return
	}
	p.queues++
	if p.queues == 1 || l.pause < p.shortest {
		p.shortest = l.pause
	}
	if l.catchingUp {
		p.catchUp = max(p.catchUp, l.pause)
	}
}

// after returns how long to pause now that the current messages, of size bytes in total, have been offered.
func (p *pacer) after(size int) time.Duration {
	pause, ahead := max(p.shortest, p.catchUp), p.ahead+size
	*p = pacer{}
	if pause > 0 && ahead < paceBytes {
		p.ahead = ahead
		return 0
	}
	return pause
}

// requestPause asks the node at the other end of the router's inlet to slow down the publishers of the current subject.
func (r *router) requestPause(pause time.Duration) {
	n, in := r.native, r.inlet
	r.match()
	n.mu.Lock()
	if in.unsentPauses == nil {
		in.unsentPauses = map[pattern]int{}
	}
	for _, s := range r.matches {
		for p := range s.announced {
			in.unsentPauses[p] = int(pause.Microseconds())
		}
	}
	n.mu.Unlock()
	clear(r.matches)
	in.paused.Notify()
}

// pauseLife is how long a requested pause applies, as a multiple of its length. A node repeats its request about once
// per pause, so a longer life would only slow the publisher after the backlog is gone.
const pauseLife = 4

// remotePressure is a pause that another node has requested. It expires unless the request is repeated.
type remotePressure struct {
	pause time.Duration
	until int64 // see Budget.Now
}

// applyPauses applies a framePauses body from the outlet's node.
func (o *outlet) applyPauses(b []byte, now int64) error {
	return readPatterns(b, func(p pattern, microseconds int64) error {
		if s := o.patterns[p]; s != nil {
			pause := min(maxPause, time.Duration(microseconds)*time.Microsecond)
			s.behind.Store(&remotePressure{pause, now + int64(pauseLife*pause)})
		}
		return nil
	})
}

// pressure returns the pressure of another node's subscription, given that of the queue for that node.
func (s *subscription) pressure(queued pressure, now int64) pressure {
	if b := s.behind.Load(); b != nil && now < b.until && b.pause > queued.pause {
		queued.pause = b.pause
	}
	return queued
}

package native

import "time"

// A publisher that outruns its subscribers only builds backlogs, in memory that is in
// no cache, with CPU time that they may need. So after each paceBytes it pauses for a
// millisecond per paceStep in a queue, up to maxPause. That still allows about 20 MB/s.
//
// The shortest queue decides, so a slow subscriber does not hold back the others. A
// longer one decides only during catchUpTime after it fell behind. A queue whose reader
// took nothing for stalledAfter neither causes a pause nor prevents one.
const (
	paceBytes    = 256 << 10
	paceStep     = 1 << 20
	maxPause     = 12 * time.Millisecond
	catchUpTime  = 500 * time.Millisecond
	stalledAfter = 50 * time.Millisecond
)

// pressure is what a queue asks of a publisher.
type pressure struct {
	pause      time.Duration
	catchingUp bool
	stalled    bool
}

// pressureMeter follows the reader of a queue. Its times are those of the budget.
type pressureMeter struct {
	position uint64
	moved    int64 // when an offer last saw a new position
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
	ahead int // bytes offered towards the next pause

	// Of the queues that got the current messages.
	queues            int
	shortest, catchUp time.Duration
}

func (p *pacer) note(l pressure) {
	if l.stalled {
		return
	}
	if p.queues++; p.queues == 1 || l.pause < p.shortest {
		p.shortest = l.pause
	}
	if l.catchingUp {
		p.catchUp = max(p.catchUp, l.pause)
	}
}

// after returns the pause that is due once the current messages, of size bytes, are offered.
func (p *pacer) after(size int) time.Duration {
	pause, ahead := max(p.shortest, p.catchUp), p.ahead+size
	if *p = (pacer{}); pause > 0 && ahead < paceBytes {
		p.ahead = ahead
		return 0
	}
	return pause
}

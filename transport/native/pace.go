package native

import "time"

// A publisher that outruns all its subscribers only builds a backlog, in memory that
// is in no cache, with CPU time that they may need. So after each paceBytes it pauses
// for a millisecond per paceStep in the shortest of their queues, up to maxPause.
// That still allows about 20 MB/s. A queue whose reader took nothing for stalledAfter
// is left out: it neither causes a pause nor prevents one.
const (
	paceBytes    = 256 << 10
	paceStep     = 1 << 20
	maxPause     = 12 * time.Millisecond
	stalledAfter = 50 * time.Millisecond
	// leftOut stands for the pause of such a queue. It loses against any real one.
	leftOut = maxPause + 1
)

// noteLoad updates pause after an offer; mu is held.
func (q *queue) noteLoad(now int64) {
	if q.position != q.moved.position {
		q.moved.position, q.moved.at = q.position, now
	}
	pause := min(maxPause, time.Duration(q.events.Bytes()/paceStep)*time.Millisecond)
	if pause > 0 && now-q.moved.at > int64(stalledAfter) {
		pause = leftOut
	}
	if int64(pause) != q.pause.Load() {
		q.pause.Store(int64(pause))
	}
}

// pace is called after the gathered messages were offered.
func (r *router) pace() {
	if r.pause == 0 || r.pause == leftOut {
		r.ahead = 0
	} else if r.ahead += r.size; r.ahead >= paceBytes {
		r.ahead = 0
		r.burst.Flush()
		time.Sleep(r.pause)
	}
}

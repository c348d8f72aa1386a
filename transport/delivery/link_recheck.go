package delivery

import "time"

// A link that is down makes no more attempts once its backlog has expired, so its sender checks the target instead.
// Those checks are no deliveries: they cause no backoff that would delay the next event, and no removal.

const linkRecheckInterval = 5 * time.Second

// watchLink schedules the next check of a link whose backoff has ended. r.mu must be held.
func (r *Receiver) watchLink() {
	if s, ok := r.sender.(rechecker); ok {
		r.stopTimer()
		r.timer = time.AfterFunc(linkRecheckInterval, func() { r.recheckIfIdle(s) })
	}
}

func (r *Receiver) recheckIfIdle(s rechecker) {
	r.mu.Lock()
	if r.failures.state != retrying {
		r.mu.Unlock()
		return
	}
	idle := r.queue.Counts().Queued == 0
	r.watchLink()
	r.mu.Unlock()

	if idle {
		s.Recheck()
	}
}

package delivery

import (
	"context"
	"time"

	"floe/cluster/wake"
)

const (
	// slowAge is the age at which a backlog is logged, and slowCheck the interval between two checks.
	slowAge   = 2 * time.Second
	slowCheck = 2 * time.Second
	// slowLines limits the backlogs that one check logs. The others wait for a later check.
	slowLines = 5
)

// logSlow logs each client whose backlog is older than slowAge, once per backlog, until ctx is done.
func (b *Budget) logSlow(ctx context.Context) {
	var logged map[*Queue]bool
	for {
		if wake.After(ctx, slowCheck); ctx.Err() != nil {
			return
		}
		logged = b.checkSlow(logged)
	}
}

// checkSlow takes and returns the queues that were logged and have not been empty since.
func (b *Budget) checkSlow(logged map[*Queue]bool) map[*Queue]bool {
	if spooled, _ := b.store.Spool(); spooled == 0 && b.store.Memory() == 0 {
		return nil
	}
	still, lines, now := map[*Queue]bool{}, 0, b.Now()
	for _, q := range b.backlogged() {
		if q.owner.Client == nil {
			continue
		}
		q.owner.Lock.Lock()
		at, waiting := q.Oldest()
		age, events, bytes := time.Duration(now-at), q.Waiting(), q.Bytes()
		slow := age >= slowAge && (q.receiver == nil || q.receiver.isSlow(age))
		q.owner.Lock.Unlock()
		switch {
		case !waiting:
		case logged[q]:
			still[q] = true
		case slow && lines < slowLines:
			still[q], lines = true, lines+1
			reader := q.owner.party()
			b.health.log.Warn("slow "+reader.noun()+", its backlog is waiting",
				append(reader.logFields(), "events", events, "bytes", bytes, "age", age.Round(time.Second))...)
		}
	}
	return still
}

// isSlow reports whether a backlog of that age is due to the receiver's speed, and not to batching or to an outage,
// which has its own log lines. r.mu must be held.
func (r *Receiver) isSlow(age time.Duration) bool {
	return r.sending() && !r.failures.failing() && age >= slowAge+r.flushDelay
}

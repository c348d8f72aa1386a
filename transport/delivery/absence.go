package delivery

import (
	"context"
	"sync"
	"time"
)

// A durable subscriber with a limit is removed after one absence of that time. Deliveries show whether it is still absent.
// Once its backlog has expired there are none, so the reaper pings it instead.

// idleCheck is how often a durable subscriber in an outage is checked for having nothing to retry.
const idleCheck = time.Second

// watchAbsence schedules that check after a backoff. r.mu must be held.
func (r *Receiver) watchAbsence() {
	if r.needsWatching() {
		r.stopTimer()
		r.timer = time.AfterFunc(idleCheck, r.pingIfIdle)
	}
}

// needsWatching needs r.mu.
func (r *Receiver) needsWatching() bool {
	return r.failures.state == retrying && r.Durable() && !r.link && r.hub.config.Ping != nil
}

func (r *Receiver) pingIfIdle() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.needsWatching() {
		return
	}
	if r.queue.Counts().Queued > 0 {
		r.watchAbsence()
		return
	}
	p := r.hub.reaper
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle[r] = Failure{}
	p.idleAdded.Notify()
}

// ping pings each receiver, and treats the outcome as that of a delivery.
func (p *reaper) ping(ctx context.Context, idle map[*Receiver]Failure) {
	var wg sync.WaitGroup
	slots := make(chan struct{}, maxConfirms)
	for r := range idle {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			f := r.ping(ctx)
			if ctx.Err() == nil {
				r.recordPing(f)
			}
		})
	}
	wg.Wait()
}

func (r *Receiver) ping(ctx context.Context) *Failure {
	c := &r.hub.config
	switch {
	case r.group == "":
		return c.Ping(ctx, r.proxy)
	case c.Workers != nil && c.Workers(r.name, r.group) > 0:
		return nil
	}
	return &Failure{Unreachable, ErrNoWorker}
}

func (r *Receiver) recordPing(f *Failure) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case !r.needsWatching(): // a delivery has had an outcome meanwhile
	case f == nil:
		r.reached()
	default:
		r.act(r.failures.fail(Failure{f.Class, truncateError(f.Err)}, r.situation()))
	}
}

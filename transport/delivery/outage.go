package delivery

import (
	"time"

	"floe/cluster/wake"
)

// Rules holds the retry policy of a receiver.
type Rules struct {
	// Retry is the subscription's retryCount: the number of counted failures that are tolerated, or -1 for no limit.
	Retry int
	// Interval is the discard interval. At most one failure per interval is counted.
	Interval time.Duration
	// The delay between attempts starts at FirstDelay and doubles up to MaxDelay.
	FirstDelay, MaxDelay time.Duration
}

// Outage counts the failures of one receiver. The zero value means that the receiver is healthy. It reads no clock.
type Outage struct {
	counted int       // failures counted since the last success
	since   time.Time // time of the last counted failure
	backoff wake.Backoff
}

// Fail records a failure. It returns the time of the next attempt, or remove = true if no retries are left.
func (o *Outage) Fail(now time.Time, hard bool, r Rules) (next time.Time, remove bool) {
	if hard {
		return time.Time{}, true
	}
	if o.counted == 0 || now.Sub(o.since) >= r.Interval {
		if r.Retry >= 0 && o.counted >= r.Retry {
			return time.Time{}, true
		}
		o.counted++
		o.since = now
	}
	return o.nextAttempt(now, r), false
}

// nextAttempt returns the end of the backoff, or the end of the discard interval if that is sooner, so that the next
// failure is counted on time.
func (o *Outage) nextAttempt(now time.Time, r Rules) time.Time {
	o.backoff.Min, o.backoff.Max = r.FirstDelay, r.MaxDelay
	next := now.Add(o.backoff.Next())
	if end := o.since.Add(r.Interval); end.After(now) && next.After(end) {
		return end
	}
	return next
}

// Pardon resumes retrying after a removal was not carried out, and returns the time of the next attempt. Fail requests
// the removal again after one more interval.
func (o *Outage) Pardon(now time.Time, r Rules) time.Time {
	o.counted = max(o.counted, 1, r.Retry)
	o.since = now
	return o.nextAttempt(now, r)
}

// restart makes the outage count as if its first failure had just happened, and returns the time of the next attempt.
func (o *Outage) restart(now time.Time, r Rules) time.Time {
	o.counted = 1
	o.since = now
	if r.Retry == 0 { // no failure is tolerated, so the next one counts at once
		o.since = time.Time{}
	}
	return o.nextAttempt(now, r)
}

// extend continues an outage that has no retries left. It returns the time of the next attempt, which is end at the latest.
func (o *Outage) extend(now, end time.Time, r Rules) time.Time {
	o.counted = max(1, o.counted)
	if next := o.nextAttempt(now, r); next.Before(end) {
		return next
	}
	return end
}

// Success records a delivery, which ends the outage.
func (o *Outage) Success() { *o = Outage{} }

// Over reports whether the receiver is healthy.
func (o *Outage) Over() bool { return o.counted == 0 }

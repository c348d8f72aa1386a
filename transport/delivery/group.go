package delivery

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"floe/fsm"
)

// The sender of a durable queue group reports these errors, so that the status can name the remedy.
var (
	// ErrNoWorker means that the group has no member on any node.
	ErrNoWorker = errors.New("the queue group has no worker")
	// ErrNoAck means that a worker has not answered an event in time.
	ErrNoAck = errors.New("no acknowledgement within --send-timeout; does the worker call Ack?")
	// ErrUnconverted means that a worker wants JSON, and its node has failed to provide that.
	ErrUnconverted = errors.New("the event cannot be converted to JSON")
)

// GroupReport is what the sender of a durable queue group knows about the events that it has taken. It repeats them by
// itself, and they stay in flight meanwhile.
type GroupReport struct {
	// Waiting counts the events that wait for another attempt.
	Waiting int
	// Full is set if there are so many repeats that later events wait.
	Full bool
	// Unanswered is how long the workers have owed an answer without giving any.
	Unanswered time.Duration

	// The rest describes the event that has failed for longest. Failures is 0 if none is failing.
	Failures int
	Cause    error
	// FirstFailure and LastFailure are how long ago those were.
	FirstFailure, LastFailure time.Duration
}

// ReportGroup sets the source of a queue group's reports, which may call the receiver. Only an [Opener] may call it.
func (r *Receiver) ReportGroup(report func() GroupReport) { r.reportGroup = report }

// groupReport returns the zero value for other receivers. r.mu must not be held.
func (r *Receiver) groupReport() GroupReport {
	if r.reportGroup == nil {
		return GroupReport{}
	}
	return r.reportGroup()
}

// condition describes a queue group for the status. noWorker is set during its only kind of outage.
func (g GroupReport) condition(noWorker bool) condition {
	failing := g.FirstFailure - g.LastFailure // a long delay that a worker has named is no failure
	if g.Full {
		failing = g.FirstFailure
	}
	switch {
	case noWorker && (g.Failures < 2 || g.LastFailure > heldUpAfter): // otherwise the event may keep crashing the only one
		return absent
	case failing >= heldUpAfter:
		return stuck
	case g.Failures > 1, g.Failures > 0 && g.Full:
		return repeating
	case g.Unanswered > heldUpAfter:
		return silent
	}
	return healthy
}

// describeGroup returns what a queue group suffers from.
func (a ailment) describeGroup() string {
	who := fmt.Sprintf("queue group %q of topic %q", a.group, a.name)
	switch a.condition {
	case silent:
		return who + " has workers that do not acknowledge its events; check that they call Ack, and InProgress during long work"
	case absent:
		return who + " has no worker on a reachable node; its events wait until one connects, or until you remove it with floe group remove"
	}
	what := "an event"
	if a.blocked {
		what = "so many events that later ones wait"
	}
	next := fmt.Sprintf("such an event is set aside after %s, unless nearly all fail", fsm.Policy{Retry: a.Retry()})
	if a.Retry() == 0 {
		next = "a policy with --retry sets such an event aside" + retryAdvice(a.hub.cluster.View(), a.name)
	}
	if errors.Is(a.cause, ErrUnconverted) {
		next = "load its definitions with floe slice load, or start a worker without JSON; " + next
	}
	return fmt.Sprintf("%s keeps failing on %s: %s", who, what, a.explainFailure(next))
}

// MayReachWorkers reports whether a NATS message can reach NATS clients as the event that is made from it: as a value, or in a
// durable queue group. The groups of another floe cluster are not known here, so a durable link to one counts.
func (t *Topic) MayReachWorkers() bool {
	f := t.current()
	return f.reachesValues || len(f.groups) > 0 || slices.ContainsFunc(f.hops, func(h hop) bool {
		toCluster := h.target == 0 && h.logs.count > 0 && h.receivers[0].remote.Cluster != ""
		return len(h.groups) > 0 || toCluster
	})
}

// MayRepeat reports whether a queue group's sender, which has a worker, may send events again that are in flight. If not,
// [Sender.Ready] is called once it may.
func (r *Receiver) MayRepeat() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.sending() {
		r.foundWorker()
		return true
	}
	if r.failures.active() { // otherwise the end of the backoff does this
		r.notified = false
	}
	return false
}

// foundWorker ends a queue group's outage, because the worker may need long for its first answer. r.mu must be held.
func (r *Receiver) foundWorker() {
	if r.failures.state == retrying && errors.Is(r.failures.last.failure.Err, ErrNoWorker) {
		r.reached()
	}
}

// RetryNow ends the receiver's backoff, if it is in one.
func (r *Receiver) RetryNow() {
	r.mu.Lock()
	due := r.failures.state == waiting && r.timer.Stop()
	r.mu.Unlock()
	if due {
		r.resume()
	}
}

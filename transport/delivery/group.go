package delivery

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"floe/fsm"
	"floe/transport/internal/failed"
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

// MayReachWorkers reports whether the topic's events can reach a durable queue group. Those of another floe cluster are
// not known here, so a durable link to one counts.
func (t *Topic) MayReachWorkers() bool {
	f := t.current()
	return len(f.groups) > 0 || slices.ContainsFunc(f.hops, func(h hop) bool {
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

// Refusal is an event that is to be set aside, and the reason.
type Refusal struct {
	Event *Event
	Cause error
}

// TrySetAside moves events in flight to the file of failed events, and waits for one sync. After an error, they are all
// still in flight.
func (r *Receiver) TrySetAside(refused []Refusal) error {
	refused, arrivals := r.keepInFlight(refused)
	if len(refused) == 0 {
		return nil
	}
	path, err := r.writeRefused(refused, arrivals)
	if err != nil {
		return notSetAside{err}
	}
	r.log.Error("a batch of events that a queue group has failed on is set aside",
		"topic", r.name, "group", r.group, "events", len(refused), "error", listCauses(refused), "file", path)

	r.mu.Lock()
	defer r.mu.Unlock()
	if r.failures.state == closed {
		return nil
	}
	for _, refusal := range refused {
		r.queue.moveToFront(refusal.Event)
		r.queue.Lose(1, Refused)
	}
	r.reached()
	r.settle()
	return nil
}

// maxLoggedCauses limits the causes in the log line of one batch.
const maxLoggedCauses = 8

// listCauses returns the first distinct causes of a batch.
func listCauses(refused []Refusal) string {
	var causes []string
	for _, refusal := range refused {
		cause := fmt.Sprint(refusal.Cause)
		if slices.Contains(causes, cause) {
			continue
		}
		if len(causes) == maxLoggedCauses {
			causes = append(causes, "and others")
			break
		}
		causes = append(causes, cause)
	}
	return strings.Join(causes, "; ")
}

// writeRefused appends events in flight to the receiver's file of failed events.
func (r *Receiver) writeRefused(refused []Refusal, arrivals []time.Time) (path string, err error) {
	r.hub.budget.recording <- struct{}{}
	defer func() { <-r.hub.budget.recording }()

	var lines []byte
	for i, refusal := range refused {
		ev, err := r.Load(refusal.Event)
		if err != nil {
			return "", err
		}
		lines = append(lines, r.record(ev, arrivals[i])...)
	}
	return r.writeFailed(failed.Kind{}, lines)
}

// keepInFlight returns those of the events that are in flight, and their arrival times. They stay valid if the receiver closes.
func (r *Receiver) keepInFlight(refused []Refusal) (kept []Refusal, arrivals []time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.failures.state == closed {
		return nil, nil
	}
	for _, refusal := range refused {
		if i := r.queue.indexOfSent(refusal.Event); i >= 0 {
			refusal.Event.Keep()
			kept = append(kept, refusal)
			arrivals = append(arrivals, time.Unix(0, r.queue.sent.entries()[i].At+r.queue.store.Correction()))
		}
	}
	return kept, arrivals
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

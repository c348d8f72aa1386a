package delivery

import (
	"fmt"
	"slices"
	"sync"
	"time"
)

const (
	// maxReported limits the status lines of one kind.
	maxReported = 10
	// refusalsLogged is how often the count of a subscriber that refuses events is logged.
	refusalsLogged = 5 * time.Second
)

// refusals counts the events that subscribers of durable topics have lost by throwing. It outlasts their subscriptions.
// Its lock comes after a receiver's.
type refusals struct {
	mu       sync.Mutex
	bySerial map[uint64]*refusal
	pruned   time.Time
}

type refusal struct {
	topic, subscriber string
	events, logged    int
	cause             error
	at                time.Time
}

func (all *refusals) add(r *Receiver, events int, cause error) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if time.Since(all.pruned) > time.Minute {
		all.prune()
	}
	f := all.bySerial[r.serial]
	if f == nil {
		f = &refusal{topic: r.name, subscriber: r.label()}
		all.bySerial[r.serial] = f
	}
	first, logScheduled := f.events == 0, f.events > f.logged
	f.events += events
	f.cause, f.at = cause, time.Now()
	log := func() {
		f.logged = f.events
		r.log.Warn("a subscriber of a durable topic refused an event", "topic", f.topic, "receiver", f.subscriber,
			"refused", f.events, "error", f.cause)
	}
	switch {
	case first:
		log()
	case !logScheduled:
		time.AfterFunc(refusalsLogged, func() {
			all.mu.Lock()
			defer all.mu.Unlock()
			log()
		})
	}
}

// prune forgets the refusals that are no longer reported. all.mu must be held.
func (all *refusals) prune() {
	recent := map[uint64]*refusal{}
	for serial, f := range all.bySerial {
		if time.Since(f.at) < lossShown {
			recent[serial] = f
		}
	}
	all.bySerial, all.pruned = recent, time.Now()
}

func (all *refusals) problems() (problems []string) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.prune()
	for _, f := range all.bySerial {
		problems = append(problems, fmt.Sprintf("subscriber %q of topic %q refused and so lost %s, most recently at %s: %q; "+
			"a policy with --retry repeats such events", f.subscriber, f.topic, eventCount(f.events),
			f.at.UTC().Format(time.RFC3339), fmt.Sprint(f.cause)))
	}
	return shorten(problems, "subscribers refused and so lost events")
}

func eventCount(n int) string {
	if n == 1 {
		return "1 event"
	}
	return fmt.Sprintf("%d events", n)
}

// shorten sorts status lines, and counts those beyond maxReported.
func shorten(lines []string, what string) []string {
	slices.Sort(lines)
	if more := len(lines) - maxReported; more > 1 {
		return append(lines[:maxReported], fmt.Sprintf("%d more %s", more, what))
	}
	return lines
}

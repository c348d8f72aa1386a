package latest

import (
	"fmt"
	"time"

	"github.com/dustin/go-humanize"

	"floe/cluster/finding"
)

// Stats describes one node's values. The counters begin at its start.
type Stats struct {
	// Values and Bytes are what the node holds now.
	Values, Bytes int
	// SkippedForReceivers counts the values that were replaced before an Ice subscriber or a link got them, and SkippedForNodes those
	// of this node that were replaced before another node did. A value counts for each that it has missed.
	SkippedForReceivers, SkippedForNodes uint64
	// Refused counts the refused events.
	Refused [causes]uint64
}

// Cause is why an event was refused.
type Cause int

// The causes.
const (
	Full     Cause = iota // see [ErrFull]
	Outdated              // see [ErrOutdated]
	TooLarge              // see [ErrTooLarge]
	causes
)

// String returns the label of the metrics.
func (c Cause) String() string { return [...]string{"full", "outdated", "too_large"}[c] }

// Stats returns the current figures.
func (s *Store) Stats() Stats {
	s.lock()
	defer s.unlock()
	return s.stats
}

// refusalShown is how long the status reports a refusal. A oneway publisher or a link learns of it in no other way.
const refusalShown = 10 * time.Minute

// series is the recent refusals of one cause.
type series struct {
	count int
	// The rest describes the latest.
	topic string
	err   error
	at    time.Duration
}

func (r series) isShown(now time.Duration) bool { return r.count > 0 && now-r.at < refusalShown }

// refuse records the refusal of an event, and returns err.
func (s *Store) refuse(topic string, cause Cause, err error) error {
	now, count := s.clock.elapsed(), 1
	if former := s.refusals[cause]; former.isShown(now) {
		count += former.count
	}

	s.refusals[cause] = series{count: count, topic: topic, err: err, at: now}
	s.stats.Refused[cause]++
	return err
}

// Findings reports recent refusals.
func (s *Store) Findings() (found finding.List) {
	s.lock()
	defer s.unlock()
	for cause, r := range s.refusals {
		if !r.isShown(s.clock.elapsed()) {
			continue
		}

		text := fmt.Sprintf("topic %.200q has refused an event, and keeps its former value: %v", r.topic, r.err)
		if Cause(cause) == Full {
			text += s.largestTopic() + "; use fewer keys, remove a topic's policy to clear it, or raise --queue-memory"
		}
		if r.count > 1 {
			text += fmt.Sprintf(" (%d such refusals)", r.count)
		}
		found = append(found, finding.Finding{Code: finding.EventsLost, Text: text, Topic: r.topic})
	}
	return found
}

// largestTopic returns the part of a sentence that names it, or "" if there are no values.
func (s *Store) largestTopic() string {
	largest := new(topic)
	for _, t := range s.topics {
		if t.bytes > largest.bytes {
			largest = t
		}
	}

	if largest.bytes == 0 {
		return ""
	}
	return fmt.Sprintf("; the largest topic is now %.200q, with %s (values: %d)",
		largest.Name, humanize.IBytes(uint64(largest.bytes)), len(largest.slots))
}

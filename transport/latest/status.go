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
	// SkippedForReceivers counts the values that were replaced before a subscriber or a link got them, and SkippedForNodes those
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
	NoKey                 // see [ErrNoKey]
	causes
)

// String returns the label of the metrics.
func (c Cause) String() string { return [...]string{"full", "outdated", "too_large", "no_key"}[c] }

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

func (s *Store) lockAndRefuse(topic string, cause Cause, err error) error {
	s.lock()
	defer s.unlock()
	return s.refuse(topic, cause, err)
}

// Findings reports recent refusals, the values that are withheld, unsaved or lost, and the use of the reserve.
func (s *Store) Findings() finding.List {
	s.lock()
	defer s.unlock()
	found := s.refusalFindings()
	if len(s.view.LatestPeriods) == 0 {
		return found
	}

	now := s.clock.elapsed()
	if s.lacksMajority && (s.withholds || s.journal.hasUnloadedValues()) {
		found.Add(finding.Node, "the latest values from before this node's start are withheld, because they may be outdated; "+
			"start a majority of the voters, or let this node reach them")
	}
	if s.crash.isShown(now) {
		found.Add(finding.EventsLost, "no node has outlived a crash, so the latest values of the last second before it may be lost, "+
			"like those that only an absent or damaged node has saved, and subscribers then get the former ones; "+
			"start all nodes, and have the publishers send their state again")
	}
	if err := s.journal.failure; err != nil {
		found.Add(finding.Node, fmt.Sprintf("the latest values cannot be saved, so this node's copy ends with its process: %v; "+
			"free some space, or repair the disk", err))
	}
	if text := s.journal.damage; text != "" && now < refusalShown {
		found.Add(finding.Node, text)
	}
	if s.stats.Bytes > s.config.Limit {
		found.Add(finding.Advice, fmt.Sprintf("the latest values take %s, and their limit is %s, so large topics refuse new keys%s%s",
			humanize.IBytes(uint64(s.stats.Bytes)), humanize.IBytes(uint64(s.config.Limit)), s.largestTopic(), memoryRemedy))
	}
	return found
}

const memoryRemedy = "; use fewer keys, remove a topic's policy to clear it, or raise --queue-memory"

func (s *Store) refusalFindings() (found finding.List) {
	for cause, r := range s.refusals {
		if !r.isShown(s.clock.elapsed()) {
			continue
		}

		text := fmt.Sprintf("topic %.200q has refused an event, and keeps its former value: %v", r.topic, r.err)
		if Cause(cause) == Full {
			text += s.largestTopic() + memoryRemedy
		}
		if r.count > 1 {
			text += fmt.Sprintf(" (%d such refusals)", r.count)
		}
		found = append(found, finding.Finding{Code: finding.EventsLost, Text: text, Topic: r.topic})
	}
	return found
}

// crash is what a node knows about the end of its previous process.
type crash struct {
	// happened is set if that process did not stop cleanly, until it turns out that another node has outlived it.
	happened bool
	last     stay // the era in which it ended, and the time of its last record; zero if unknown
	// since is when the node has heard a majority, and isCertain is set from then on.
	since     time.Duration
	isCertain bool
}

// noteEra follows the entry into an era. Only a node that has run throughout can still have that of the crash.
func (c *crash) noteEra(entered era) { c.happened = c.happened && entered != c.last.era }

// noteValue follows a value that the node holds. One from well after the last record was saved by another node, which then reports a
// crash of its own.
func (c *crash) noteValue(at stamp) {
	c.happened = c.happened && (at.era != c.last.era || at.time <= c.last.left+int64(stableAfter))
}

func (c *crash) noteMajority(now time.Duration) {
	c.since = now
	c.isCertain = true
}

func (c *crash) isShown(now time.Duration) bool {
	return c.happened && c.isCertain && now-c.since < refusalShown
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

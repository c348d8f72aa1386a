package check

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"floe/scripts/suite/history"
)

// Fault records when a fault was active and which nodes it affected.
type Fault struct {
	Kind  string   `json:"kind"`
	Nodes []string `json:"nodes"`
	// Verb is the command that injected the fault, and Line its line in a scenario, if any.
	Verb string `json:"verb,omitempty"`
	Line int    `json:"line,omitempty"`
	// Lasting is set for the fault that stayed on a minority after the others were healed.
	Lasting bool `json:"lasting,omitempty"`
	Sighting
	// Effect follows from Kind and Verb, so it is not stored.
	Effect Effect `json:"-"`
	// Apart is true if a partition also isolated Nodes from each other.
	Apart bool  `json:"apart,omitempty"`
	Start int64 `json:"start_ns"`
	End   int64 `json:"end_ns"`
	// Between is set if the fault affects only packets between two clusters, and Severs if it cuts every path there.
	Between bool `json:"between,omitempty"`
	Severs  bool `json:"severs,omitempty"`
	// Mbit is the limit of a bandwidth fault, in Mbit/s.
	Mbit int `json:"mbit,omitempty"`
	// Held is the period in which the fault was fully in effect: after its injection and before healing started.
	Held Span `json:"held"`
	// Damage is the result of corrupting a file, or nil if no file was corrupted.
	Damage *Damage `json:"damage,omitempty"`
	// Skipped is the reason why the step could not run and nothing was done to the nodes, or "" if the fault was injected.
	Skipped string `json:"skipped,omitempty"`
	// Derived is set if the fault was not injected, but stands for a period in which a node really was down.
	Derived bool `json:"derived,omitempty"`
	// Planned is set by [MarkPlanned]. Such a step is no fault, and excuses no loss.
	Planned bool `json:"-"`
}

func (f Fault) affects(node string) bool { return slices.Contains(f.Nodes, node) }

// Span is a time interval within a run.
type Span struct {
	Start int64 `json:"start_ns"`
	End   int64 `json:"end_ns"`
}

func (s Span) length() time.Duration { return time.Duration(s.End - s.Start) }

func (s Span) overlaps(other Span) bool { return s.Start <= other.End && other.Start <= s.End }

func overlapsAny(spans []Span, s Span) bool { return slices.ContainsFunc(spans, s.overlaps) }

// merge sorts spans and joins those that overlap.
func merge(spans []Span) []Span {
	slices.SortFunc(spans, func(a, b Span) int { return cmp.Compare(a.Start, b.Start) })
	var out []Span
	for _, s := range spans {
		if last := len(out) - 1; last >= 0 && s.Start <= out[last].End {
			out[last].End = max(out[last].End, s.End)
			continue
		}
		out = append(out, s)
	}
	return out
}

const (
	// PollInterval is the interval at which a watcher polls a node's status. PollerPrefix starts its process name.
	PollInterval = 250 * time.Millisecond
	PollerPrefix = "watch-"
	// pollTolerance is how late a poll may start before the delay counts as a stall.
	pollTolerance = 50 * time.Millisecond
)

// stalls returns the periods in which the test machine was starved of CPU, judged by watcher polls that started late. A
// watcher does very little work, so every other process was delayed too. Polls that start after until are ignored,
// unless until is 0.
func stalls(ops []history.Op, until int64) []Span {
	var late []Span
	last := map[string]history.Op{}
	for _, o := range ops {
		if o.Func != "digest" || !strings.HasPrefix(o.Process, PollerPrefix) || until > 0 && o.Start > until {
			continue
		}
		if before, known := last[o.Process]; known && before.Ended != history.Never {
			due := max(before.Ended, before.Start+int64(PollInterval))
			if o.Start-due > int64(pollTolerance) {
				late = append(late, Span{due, o.Start})
			}
		}
		last[o.Process] = o
	}
	return merge(late)
}

// timeInSpans returns how much of the interval from..to the spans cover. The spans must not overlap.
func timeInSpans(spans []Span, from, to int64) time.Duration {
	sum := int64(0)
	for _, s := range spans {
		sum += max(0, min(s.End, to)-max(s.Start, from))
	}
	return time.Duration(sum)
}

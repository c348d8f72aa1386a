package check

import (
	"slices"
	"time"

	"floe/scripts/suite/history"
)

const (
	// The machine is overloaded in a period if timers were late for more than maxLateShare of it, or if threads waited
	// for a processor over maxWaitRatio times as long as they ran. A run on two otherwise idle cores stays below both.
	maxLateShare = 0.5
	maxWaitRatio = 8
	// minWaiting keeps the ratio of two tiny times from counting.
	minWaiting = 500 * time.Millisecond
	// busyShare is the part of a run, or of a time limit, for which the machine must be overloaded to be too busy.
	busyShare = 0.25
	// longOverload is the length of a single overload that makes the machine too busy, however long the run is.
	longOverload = 15 * time.Second
)

// Machine describes how busy the test machine was during a run.
type Machine struct {
	// Measured is the time that the measurements cover, and Overloaded is the part of it that Periods cover.
	Measured   time.Duration `json:"measured_ns"`
	Overloaded time.Duration `json:"overloaded_ns"`
	Periods    []Span        `json:"overloaded_periods,omitempty"`
	// Slowdown is the time that the suite's threads were ready to run, divided by the time that they ran.
	Slowdown float64 `json:"slowdown"`
	// TooBusy is set if the latencies and the availability of the run say little about floe.
	TooBusy bool `json:"too_busy"`
}

// MeasureMachine summarizes the load notes of a history.
func MeasureMachine(notes []history.Event) Machine {
	var m Machine
	var running, waiting time.Duration
	for _, e := range notes {
		if e.Func != history.LoadNote || e.Value == nil || e.Value.Load == nil {
			continue
		}
		load := e.Value.Load
		period := Span{load.Since, e.Time}
		m.Measured += period.length()
		running, waiting = running+load.Running, waiting+load.Waiting
		if float64(load.Late) > maxLateShare*float64(period.length()) ||
			load.Waiting > max(minWaiting, maxWaitRatio*load.Running) {
			m.Overloaded += period.length()
			m.Periods = append(m.Periods, Span{period.Start, period.End + int64(time.Millisecond)}) // joins the next
		}
	}
	if running > 0 {
		m.Slowdown = float64(running+waiting) / float64(running)
	}
	m.Periods = merge(m.Periods)
	m.TooBusy = float64(m.Overloaded) > busyShare*float64(m.Measured) ||
		slices.ContainsFunc(m.Periods, func(s Span) bool { return s.length() > longOverload })
	return m
}

// busyDuring reports whether the machine was overloaded for enough of a period to explain a missed time limit.
func (m Machine) busyDuring(s Span) bool {
	return float64(timeInSpans(m.Periods, s.Start, s.End)) > busyShare*float64(s.length())
}

// Review marks a verdict as [TooBusy] if all its violations are time limits that were missed on an overloaded machine,
// or if it was kept only by deducting the stalls of a machine that was too busy. Any other violation stands.
func (m Machine) Review(v Verdict) Verdict {
	onlyTimeouts := v.Total > 0 && v.Total == len(v.timeouts)
	switch {
	case onlyTimeouts && !slices.ContainsFunc(v.timeouts, func(s Span) bool { return !m.busyDuring(s) }):
		v.Result = TooBusy
	case v.Result == Kept && v.stallsDeducted && m.TooBusy:
		v.Result = TooBusy
	}
	return v
}

// Judge returns the result of a scenario's expectation.
func (m Machine) Judge(e Expectation) Result {
	switch {
	case e.Met:
		return Kept
	case e.TimedOut && m.busyDuring(e.Span):
		return TooBusy
	}
	return Broken
}

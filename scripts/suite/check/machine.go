package check

import (
	"slices"
	"time"

	"floe/scripts/suite/history"
)

const (
	// The machine is overloaded in a period if timers were late for more than maxLateShare of it. It is also overloaded
	// if threads waited for a processor over maxWaitRatio times as long as they ran, while other programs used over
	// maxOthersShare of the processors. Waiting alone does not count: a run fills two cores by itself, and a node that
	// wastes them must not excuse its own delays.
	maxLateShare   = 0.5
	maxWaitRatio   = 8
	maxOthersShare = 1.0 / 3
	// minWaiting keeps the ratio of two tiny times from counting.
	minWaiting = 500 * time.Millisecond
	// sampleGap bridges the time between two measurements, so that consecutive overloads form one period.
	sampleGap = int64(100 * time.Millisecond)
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
	// Others is the average share of the processors that programs outside the run used.
	Others float64 `json:"used_by_others"`
	// TooBusy is set if the latencies and the availability of the run say little about floe.
	TooBusy bool `json:"too_busy"`
}

// MeasureMachine summarizes the load notes of a history.
func MeasureMachine(notes []history.Event) Machine {
	var m Machine
	othersSeconds := 0.0
	for _, e := range notes {
		if e.Func != history.LoadNote || e.Value == nil || e.Value.Load == nil {
			continue
		}
		load := e.Value.Load
		period := Span{load.Since, e.Time}
		m.Measured += period.length()
		othersSeconds += load.Others * period.length().Seconds()
		if float64(load.Late) > maxLateShare*float64(period.length()) ||
			load.Waiting > max(minWaiting, maxWaitRatio*load.Running) && load.Others > maxOthersShare {
			m.Overloaded += period.length()
			m.Periods = append(m.Periods, Span{period.Start, period.End + sampleGap})
		}
	}
	if m.Measured > 0 {
		m.Others = othersSeconds / m.Measured.Seconds()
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
	case e.Vacuous:
		return NotTested
	case e.Met:
		return Kept
	case e.TimedOut && m.busyDuring(e.Span):
		return TooBusy
	}
	return Broken
}

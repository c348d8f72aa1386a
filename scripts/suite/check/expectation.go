package check

import "fmt"

// Expectation is the result of one "expect" line of a scenario.
type Expectation struct {
	// Line is the line's number in the scenario, and Text is the expectation as the user wrote it.
	Line int    `json:"line"`
	Text string `json:"text"`
	Met  bool   `json:"met"`
	// Observed describes what happened, such as "the first change was acknowledged after 0.8 s".
	Observed string `json:"observed"`
	// TimedOut is set if the expectation failed only because something did not happen in time. An overloaded machine
	// can cause that.
	TimedOut bool `json:"timed_out,omitempty"`
	// MaxLost, if not nil, limits the lost deliveries of the whole run; see [Expectation.JudgeLosses].
	MaxLost *int `json:"max_lost,omitempty"`
	// Vacuous is set if the run could not have failed the expectation.
	Vacuous bool `json:"vacuous,omitempty"`
	// Span is the period in which the expectation was evaluated.
	Span
}

// JudgeLosses decides an expectation that limits the lost deliveries, and returns any other unchanged.
func (e Expectation) JudgeLosses(losses []Loss) Expectation {
	if e.MaxLost == nil {
		return e
	}
	lost, total := SumLosses(losses)
	e.Met, e.Observed = total > 0 && lost <= *e.MaxLost, fmt.Sprintf("%d of %d deliveries were lost", lost, total)
	if e.Vacuous = e.Met && *e.MaxLost >= total; e.Vacuous {
		e.Observed += "; the limit allows losing all of them"
	}
	return e
}

// Omission names something that a run did not do, and gives the reason.
type Omission struct {
	What   string `json:"what"`
	Reason string `json:"reason"`
}

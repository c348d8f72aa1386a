package check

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
	// Span is the period in which the expectation was evaluated.
	Span
}

// Omission names something that a run did not do, and gives the reason.
type Omission struct {
	What   string `json:"what"`
	Reason string `json:"reason"`
}

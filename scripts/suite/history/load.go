package history

import "time"

// LoadNote is the kind of a note whose value holds a [Load].
const LoadNote = "machine load"

// Load describes how much the test machine delayed the suite's process, from Since until the time of its note.
type Load struct {
	Since int64 `json:"since_ns"`
	// Late is the sum of the delays of a timer that ran throughout the period.
	Late time.Duration `json:"late_ns"`
	// Running is the processor time of all threads, and Waiting is the time that they waited for a processor.
	Running time.Duration `json:"running_ns"`
	Waiting time.Duration `json:"waiting_ns"`
	// Others is the share of all processors that programs outside the run used, from 0 to 1.
	Others float64 `json:"others"`
}

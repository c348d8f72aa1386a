// Package monotime represents instants as integers, so that they fit in an atomic.Int64.
package monotime

import "time"

var start = time.Now()

// Of returns the nanoseconds from the start of the process to t, which must come from time.Now. Unlike Unix time, the
// result does not jump when the clock is set.
func Of(t time.Time) int64 { return int64(t.Sub(start)) }

// Now returns the current instant.
func Now() int64 { return int64(time.Since(start)) }

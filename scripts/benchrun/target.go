package main

import (
	"fmt"
	"math"
)

// target is a goal for one metric: a limit on floe's value or, if ratio is set, on its ratio to the peer's value.
type target struct {
	metric  metric
	ratio   bool
	atLeast bool // limit is a minimum instead of a maximum
	limit   float64
}

func (t target) String() string {
	sign, times := "≤", ""
	if t.atLeast {
		sign = "≥"
	}
	if t.ratio {
		times = "x"
	}
	return fmt.Sprintf("%s %s %v%s", t.metric, sign, t.limit, times)
}

// reached reports whether the result meets the target. A missing value does not.
func (t target) reached(r result) bool {
	v := r.floe(t.metric)
	if t.ratio {
		v = r.ratio(t.metric)
	}
	if math.IsNaN(v) {
		return false
	}
	if t.atLeast {
		return v >= t.limit
	}
	return v <= t.limit
}

func (t target) verdict(r result) string {
	if t.reached(r) {
		return t.String() + ": reached"
	}
	return t.String() + ": NOT reached"
}

package main

import (
	"fmt"
	"math"
	"slices"
)

// result is the outcome of all rounds of a row.
type result struct {
	row
	samples [2][]sample // one list for each side, with one sample per round
	err     error
}

func (r result) floe(m metric) float64  { return median(column(r.samples[0], m)) }
func (r result) peer(m metric) float64  { return median(column(r.samples[1], m)) }
func (r result) ratio(m metric) float64 { return median(r.ratios(m)) }

// values returns what one side measured, without the rounds that lack the metric.
func (r result) values(side int, m metric) []float64 {
	return slices.DeleteFunc(column(r.samples[side], m), math.IsNaN)
}

// ratios divides floe's value by the peer's in each round that has both. Equal values, even zeros, give 1.
func (r result) ratios(m metric) []float64 {
	var out []float64
	a, b := column(r.samples[0], m), column(r.samples[1], m)
	for i := range min(len(a), len(b)) {
		if a[i] == b[i] {
			out = append(out, 1)
		} else if q := a[i] / b[i]; !math.IsNaN(q) {
			out = append(out, q)
		}
	}
	return out
}

// differs returns +1 if floe's value was higher in every round, -1 if it was lower in every round, and otherwise 0. A
// single round shows no difference.
func (r result) differs(m metric) int {
	switch q := r.ratios(m); {
	case len(q) < 2:
		return 0
	case slices.Min(q) > 1:
		return +1
	case slices.Max(q) < 1:
		return -1
	}
	return 0
}

// gaveUp reports whether a side reached --cap in some round, which makes its longest outage a lower bound.
func (r result) gaveUp(side int, m metric) bool {
	return m == outageSeconds && len(r.values(side, outageCapped)) > 0
}

// valueText formats the median and the range of one side.
func (r result) valueText(side int, m metric) string {
	v := r.values(side, m)
	switch {
	case len(v) == 0:
		return "-"
	case !r.gaveUp(side, m):
		return format(median(v)) + rangeText(v, format)
	case slices.Min(v) < slices.Max(v):
		return fmt.Sprintf("%s to over %v", format(slices.Min(v)), slices.Max(v))
	}
	return fmt.Sprintf("over %v", v[0])
}

// ratioText formats the median and the range of the paired ratios. It is bold only if the sides differ.
func (r result) ratioText(m metric) string {
	q := r.ratios(m)
	switch {
	case len(q) == 0 || !m.hasRatio() || r.gaveUp(0, m):
		return ""
	case r.gaveUp(1, m):
		worst := slices.Max(r.values(0, m)) / slices.Min(r.values(1, m))
		return "at most " + formatRatio(worst)
	case math.IsInf(slices.Max(q), 1): // the peer measured 0
		return ""
	case len(q) == 1 && len(r.values(0, m)) > 1: // one pair would not agree with floe's median
		return ""
	case len(q) == 1:
		return formatRatio(q[0])
	case r.differs(m) == 0:
		return "level" + rangeText(q, formatRatio)
	}
	return "**" + formatRatio(median(q)) + "**" + rangeText(q, formatRatio)
}

// rangeText returns the lowest and the highest value in parentheses, or nothing if they read the same.
func rangeText(values []float64, format func(float64) string) string {
	low, high := format(slices.Min(values)), format(slices.Max(values))
	if low == high {
		return ""
	}
	return " (" + low + "–" + high + ")"
}

func formatRatio(q float64) string {
	if q < 0.01 || q >= 10 {
		return format(q)
	}
	return fmt.Sprintf("%.2f", q)
}

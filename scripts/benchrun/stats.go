package main

import (
	"math"
	"slices"
)

// median returns the median of the values that are not NaN, or NaN if there are none.
func median(values []float64) float64 {
	sorted := slices.DeleteFunc(slices.Clone(values), math.IsNaN)
	slices.Sort(sorted)
	n := len(sorted)
	switch {
	case n == 0:
		return math.NaN()
	case n%2 == 1:
		return sorted[n/2]
	}
	return (sorted[n/2-1] + sorted[n/2]) / 2
}

// column returns metric m of every sample, with NaN for a sample that lacks it.
func column(samples []sample, m metric) []float64 {
	out := make([]float64, len(samples))
	for i, s := range samples {
		v, ok := s[m]
		if !ok {
			v = math.NaN()
		}
		out[i] = v
	}
	return out
}

// ratio returns the median of a divided by the median of b, or NaN if that is undefined.
func ratio(a, b []float64) float64 {
	if median(b) == 0 {
		return math.NaN()
	}
	return median(a) / median(b)
}

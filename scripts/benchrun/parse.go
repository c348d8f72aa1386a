package main

import (
	"fmt"
	"strconv"
	"strings"
)

// fields parses the name-number pairs in a line such as "published 3 acked 3 errors 0 seconds 0.5". It skips words that
// are not followed by a number.
func fields(line string) map[string]float64 {
	out := map[string]float64{}
	words := strings.Fields(line)
	for i := 0; i+1 < len(words); {
		v, err := strconv.ParseFloat(words[i+1], 64)
		if err != nil {
			i++
			continue
		}
		out[words[i]] = v
		i += 2
	}
	return out
}

// subscriberSummary holds the statistics that one subscriber prints on exit.
type subscriberSummary struct {
	count, dup float64
	seconds    float64 // from publishing the first event to receiving the last
	p50, p99   float64 // in ns
}

// parseSummary parses "summary TOPIC count N dup N ... seconds S". TOPIC must not contain spaces.
func parseSummary(line string) (subscriberSummary, error) {
	rest, ok := strings.CutPrefix(line, "summary ")
	_, rest, more := strings.Cut(rest, " ")
	f := fields(rest)
	if _, counted := f["count"]; !ok || !more || !counted {
		return subscriberSummary{}, fmt.Errorf("invalid subscriber summary: %q", line)
	}
	return subscriberSummary{count: f["count"], dup: f["dup"], seconds: f["seconds"], p50: f["p50"], p99: f["p99"]}, nil
}

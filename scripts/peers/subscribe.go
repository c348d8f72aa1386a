package peers

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

// Subscriber is a running subscriber.
type Subscriber struct {
	*Process
	// Endpoints holds the Ice endpoints on which the subscriber listens.
	Endpoints string

	parsing sync.Mutex
	events  []Event // those in the first parsed lines, so that polling stays cheap
	parsed  int
}

// Subscribe starts a subscriber and waits until it has subscribed. topic may be a comma-separated list. args are passed
// to "icepeer subscribe" or py/subscriber.py, for example "--mode", "oneway", "--identity", "s1".
func Subscribe(t testing.TB, s Service, l Language, topic string, args ...string) *Subscriber {
	t.Helper()
	path, all := command(t, l, "subscribe", s)
	all = append(all, "--topic", topic, "--until-eof")
	p := &Subscriber{Process: start(t, path, append(all, args...)...)}
	p.Endpoints = p.WaitLine("ready")
	return p
}

// Events returns the events printed so far.
func (s *Subscriber) Events() []Event {
	s.t.Helper()
	s.parsing.Lock()
	defer s.parsing.Unlock()
	for _, line := range s.Lines()[s.parsed:] {
		s.parsed++
		if !strings.HasPrefix(line, "event ") {
			continue
		}
		e, err := parseEvent(line)
		if err != nil {
			s.t.Fatal(err)
		}
		s.events = append(s.events, e)
	}
	return slices.Clone(s.events)
}

// WaitEvents waits, like [Process.WaitFor], until at least n events have arrived, and returns all of them.
func (s *Subscriber) WaitEvents(n int) []Event {
	s.t.Helper()
	count, scanned := 0, 0
	s.WaitFor(fmt.Sprintf("%d events", n), func(lines []string) bool {
		for _, line := range lines[scanned:] {
			if strings.HasPrefix(line, "event ") {
				count++
			}
		}
		scanned = len(lines)
		return count >= n
	})
	return s.Events()
}

// Behave changes how a C++ subscriber handles later events, for example "hang", "slow:20" or "ok".
func (s *Subscriber) Behave(behaviour string) {
	s.t.Helper()
	line := "behaviour " + behaviour
	before := countLine(s.Lines(), line)
	s.Send(line)
	s.WaitFor(line, func(lines []string) bool { return countLine(lines, line) > before })
}

func countLine(lines []string, line string) int {
	n := 0
	for _, l := range lines {
		if l == line {
			n++
		}
	}
	return n
}

// Summary stops the subscriber if it is still running, and returns its statistics for a topic.
func (s *Subscriber) Summary(topic string) Summary {
	s.t.Helper()
	s.Stop()
	lines := s.Lines()
	i := slices.IndexFunc(lines, func(l string) bool { return summaryOf(l) == topic })
	if i < 0 {
		s.t.Fatalf("no summary of %q; output:\n%s", topic, s.tail())
	}
	return parseSummary(lines[i])
}

// Summary holds a subscriber's statistics for one topic. The latencies are accurate to about 1.5 %.
type Summary struct {
	Count, Dup, Gaps, Inversions, Foreign int
	P50, P99, Max                         time.Duration
	// Span is the time from publishing the first event to receiving the last.
	Span time.Duration
}

// summaryOf returns the topic of a `summary TOPIC ...` line. For any other line it returns an invalid topic name.
func summaryOf(line string) string {
	f := strings.Split(line, " ")
	if len(f) < 2 || f[0] != "summary" {
		return "\xff"
	}
	p := eventParser{line: line}
	return p.word(f[1])
}

// parseSummary parses `summary TOPIC count N dup N ...`. Missing fields are 0.
func parseSummary(line string) Summary {
	f := fields(line)
	return Summary{
		Count: int(f["count"]), Dup: int(f["dup"]), Gaps: int(f["gaps"]), Inversions: int(f["inversions"]),
		Foreign: int(f["foreign"]), P50: time.Duration(f["p50"]), P99: time.Duration(f["p99"]),
		Max: time.Duration(f["max"]), Span: time.Duration(f["seconds"] * float64(time.Second)),
	}
}

// fields reads `name number` pairs: "count 3 dup 0 seconds 0.5".
func fields(text string) map[string]float64 {
	out := map[string]float64{}
	words := strings.Fields(text)
	for i := 0; i+1 < len(words); i += 2 {
		if v, err := strconv.ParseFloat(words[i+1], 64); err == nil {
			out[words[i]] = v
		}
	}
	return out
}

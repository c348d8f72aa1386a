package main

import (
	"context"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
)

// lookup runs one of the Go benchmarks of package routing.
type lookup struct{ name string } // name is a pattern for -test.bench

func (l lookup) run(ctx context.Context, b *bench, _ system) (sample, error) {
	out, err := exec.CommandContext(ctx, b.routingTest, "-test.run", "^$", "-test.bench", l.name,
		"-test.benchtime", "300ms").CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("%s: %w\n%s", l.name, err, out)
	}
	return parseBenchmark(string(out))
}

// parseBenchmark returns the time and the allocations in the output of a Go benchmark.
func parseBenchmark(text string) (sample, error) {
	for line := range strings.Lines(text) {
		if !strings.HasPrefix(line, "Benchmark") {
			continue
		}
		if s, err := parseBenchmarkLine(line); err != nil || len(s) == 2 {
			return s, err
		}
	}
	return nil, fmt.Errorf("no benchmark results in:\n%s", text)
}

// parseBenchmarkLine reads `BenchmarkX-2  100  12.3 ns/op  0 B/op  0 allocs/op`.
func parseBenchmarkLine(line string) (sample, error) {
	s := sample{}
	words := strings.Fields(line)
	for i := 3; i < len(words); i += 2 {
		v, err := strconv.ParseFloat(words[i-1], 64)
		if err != nil {
			return nil, fmt.Errorf("invalid number in %q: %q", line, words[i-1])
		}
		switch words[i] {
		case "ns/op":
			s[perOp] = v
		case "allocs/op":
			s[allocs] = v
		}
	}
	return s, nil
}

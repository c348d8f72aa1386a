package memory

import (
	"regexp"
	"strconv"
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
)

// load is what the manual's plan for a node's memory depends on.
type load struct {
	topics, subscribers int
	backlogs            int // of durable queue groups and Ice subscribers
	publishers          int
	largeJSON           int // subscribers that get large events as JSON
	queueMemory         float64
}

var amount = regexp.MustCompile(`^([0-9.]+) (kB|MB|MiB|times)`)

// plannedMemory returns the bytes that the table in the production guide plans for a load.
func plannedMemory(t *testing.T, l load) int64 {
	t.Helper()
	guide := harness.ReadFile(t, "../../../docs/operate/production.md")
	units := map[string]float64{"kB": 1e3, "MB": 1e6, "MiB": mib, "times": l.queueMemory}

	total := 0.0
	for row, count := range map[string]int{
		"The node":        1,
		"Each topic":      l.topics,
		"Each subscriber": l.subscribers,
		"Backlogs":        1,
		"Each queue group or durable Ice subscriber with a backlog": l.backlogs,
		"Each simultaneous publisher of 1 MB events":                l.publishers,
		"Large events as [JSON](../use/json.md)":                    min(1, l.largeJSON),
		"Each subscriber of those":                                  l.largeJSON,
	} {
		_, cell, _ := strings.Cut(guide, "\n| "+row+" | ")
		match := amount.FindStringSubmatch(cell)
		if match == nil {
			t.Fatalf("the production guide plans no amount for %q", row)
		}
		number, err := strconv.ParseFloat(match[1], 64)
		check(t, err)
		total += float64(count) * number * units[match[2]]
	}
	return int64(total)
}

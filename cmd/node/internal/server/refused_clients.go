package server

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// maxRefusedClients limits the clients that are remembered for one reason.
const maxRefusedClients = 100

// refusedClients remembers who was refused within lossReport, so that a busy client does not hide another in the status.
// The zero value is ready for use, and it is safe for concurrent use.
type refusedClients struct {
	mu   sync.Mutex
	last map[string]map[string]time.Time // by reason and client
}

// add records a refusal. Reasons must come from a small fixed set.
func (r *refusedClients) add(client, reason string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.last == nil {
		r.last = map[string]map[string]time.Time{}
	}
	if r.last[reason] == nil {
		r.last[reason] = map[string]time.Time{}
	}

	last := r.last[reason]
	last[client] = time.Now()
	if len(last) > maxRefusedClients {
		byTime := func(a, b string) int { return last[a].Compare(last[b]) }
		delete(last, slices.MinFunc(slices.Collect(maps.Keys(last)), byTime))
	}
}

// lines returns one line for each reason with recent refusals. The clients are sorted.
func (r *refusedClients) lines(line func(clients []string, reason string) string) (lines []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, reason := range slices.Sorted(maps.Keys(r.last)) {
		last := r.last[reason]
		maps.DeleteFunc(last, func(_ string, at time.Time) bool { return time.Since(at) >= lossReport })
		if len(last) > 0 {
			lines = append(lines, line(slices.Sorted(maps.Keys(last)), reason))
		}
	}
	return lines
}

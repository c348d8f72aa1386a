package memory

import (
	"bytes"
	"fmt"
	"sync"
)

// newEvent returns the payload of an event. Its first line is its name.
func newEvent(name string, size int) []byte {
	payload := make([]byte, size)
	copy(payload, name+"\n")
	return payload
}

func nameOf(payload []byte) string {
	name, _, _ := bytes.Cut(payload, []byte("\n"))
	return string(name)
}

// ledger holds the names of the events that floe has confirmed, and of those that a client has finished.
type ledger struct {
	mu        sync.Mutex
	confirmed []string
	finished  map[string]bool
}

func newLedger() *ledger { return &ledger{finished: map[string]bool{}} }

func (l *ledger) confirm(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.confirmed = append(l.confirmed, name)
}

func (l *ledger) finish(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.finished[name] = true
}

// checkFinished returns an error unless every confirmed event is finished.
func (l *ledger) checkFinished() error {
	l.mu.Lock()
	defer l.mu.Unlock()

	var open []string
	for _, name := range l.confirmed {
		if !l.finished[name] {
			open = append(open, name)
		}
	}
	if len(open) > 0 {
		return fmt.Errorf("%d of %d confirmed events are not finished, such as %s", len(open), len(l.confirmed), open[0])
	}
	return nil
}

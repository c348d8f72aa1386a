package delivery

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/finding"
	"floe/transport/seldom"
)

const (
	// failureShown is how long Hub.Problems lists a spool failure. A persistent one is recorded again every second.
	failureShown = 10 * time.Second
	refusalShown = time.Minute
)

// health records a budget's failures and refusals, for the log and the status.
type health struct {
	log         hclog.Logger
	lines       seldom.Lines[struct{}]
	errors      atomic.Uint64 // failed operations of the spool
	allRefusals atomic.Uint64

	mu       sync.Mutex
	failure  incident
	refusal  incident
	refusals int // in the current series
	setAside []string
}

// incident is the latest problem of one kind.
type incident struct {
	text string
	at   time.Time
}

// warn logs a message unless the same one was logged recently.
func (h *health) warn(message string, args ...any) {
	if _, ok := h.lines.May(message, struct{}{}, time.Now()); ok {
		h.log.Warn(message, args...)
	}
}

// failed records a failed disk operation that did not lose events.
func (h *health) failed(err error) {
	h.errors.Add(1)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.failure = incident{fmt.Sprintf("%s, so backlogs are limited to memory: %v", finding.SpoolFailing, err), time.Now()}
	h.warn("spool operation failed", "error", err)
}

// full records that backlogs do not fit in the spool, and so would not survive a crash.
func (h *health) full() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.failure = incident{"the spool is full, so the newest queued events would not survive a crash", time.Now()}
	h.warn("the spool is full, so the newest queued events are kept only in memory")
}

// refused records that a durable topic did not accept a publish.
func (h *health) refused(topic string, cause error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if time.Since(h.refusal.at) > refusalShown {
		h.refusals = 0
	}
	h.refusals++
	h.allRefusals.Add(1)
	what := fmt.Sprintf("%d publishes were refused, most recently", h.refusals)
	if h.refusals == 1 {
		what = "1 publish was refused"
	}
	h.refusal = incident{fmt.Sprintf("%s at %s on topic %q: %v", what, time.Now().UTC().Format(time.RFC3339), topic, cause), time.Now()}
	h.warn("refusing events of a durable topic", "topic", topic, "refused", h.refusals, "cause", cause)
}

// noteSetAside records the directories with spool files that could not be used. Each is a problem until it is gone.
func (h *health) noteSetAside(dirs []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.setAside = dirs
	for _, dir := range dirs {
		h.log.Error("spool files that could not be used are set aside", "dir", dir)
	}
}

func (h *health) setAsideProblems() (problems []string) {
	h.mu.Lock()
	dirs := h.setAside
	h.mu.Unlock()
	for _, dir := range dirs {
		if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
			problems = append(problems, fmt.Sprintf("spool files that could not be used are set aside in %s; floe salvage "+
				"recovers any durable events in them, and this problem ends when you move that directory out of the spool", dir))
		}
	}
	return problems
}

func (h *health) problems() (problems []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if time.Since(h.failure.at) < failureShown {
		problems = append(problems, h.failure.text)
	}
	if time.Since(h.refusal.at) < refusalShown {
		problems = append(problems, h.refusal.text)
	}
	return problems
}

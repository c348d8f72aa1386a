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

	"floe/transport/seldom"
)

const (
	// lossShown and failureShown are how long Hub.Problems lists dropped events and a spool failure. A persistent
	// failure is recorded again every second.
	lossShown    = 10 * time.Minute
	failureShown = 10 * time.Second
	refusalShown = time.Minute
)

// health records a budget's failures and drops, for the log and the status.
type health struct {
	log         hclog.Logger
	lines       seldom.Lines[struct{}]
	errors      atomic.Uint64 // failed operations of the spool
	allRefusals atomic.Uint64

	mu            sync.Mutex
	failure, loss incident
	events        int // events dropped in the current series of losses
	refusal       incident
	refusals      int // in the current series
	setAside      []string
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
	h.failure = incident{fmt.Sprintf("the spool is failing, so backlogs are limited to memory: %v", err), time.Now()}
	h.warn("spool operation failed", "error", err)
}

// full records that backlogs do not fit in the spool, and so would not survive a crash.
func (h *health) full() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.failure = incident{"the spool is full, so the newest queued events would not survive a crash", time.Now()}
	h.warn("the spool is full, so the newest queued events are kept only in memory")
}

// refused records that a durable topic did not accept a publish. A oneway publisher does not learn of that.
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

// manifestUnusable records that a start had only the spare of the manifest, which gave it some backlogs or none.
func (h *health) manifestUnusable(err error, recovered int) {
	h.errors.Add(1)
	h.mu.Lock()
	defer h.mu.Unlock()
	text := fmt.Sprintf("the spool's manifest could not be used: %v; backlogs recovered from its spare copy: %d", err, recovered)
	h.loss = incident{text, time.Now()}
	h.log.Error("the spool's manifest could not be used", "error", err, "recovered_backlogs", recovered)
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

// dropped records that the budget dropped n events of a queue.
func (h *health) dropped(from *Owner, n int, cause error) {
	whose, fields := from.describe(), from.logFields() // these take the owner's lock
	h.mu.Lock()
	defer h.mu.Unlock()
	if time.Since(h.loss.at) > lossShown {
		h.events = 0
	}
	h.events += n
	h.loss = incident{fmt.Sprintf("%d queued events were dropped, most recently at %s for %s: %v",
		h.events, time.Now().UTC().Format(time.RFC3339), whose, cause), time.Now()}
	h.warn("dropping events from a backlog", append(fields, "dropped", h.events, "cause", cause)...)
}

func (o *Owner) describe() string {
	text := fmt.Sprintf("%s %q", o.Kind, o.Name)
	if o.Kind != "node" && (o.Kind != "stream" || o.Topic != "") {
		text += fmt.Sprintf(" of topic %q", o.Topic)
	}
	switch name, address := o.client(); {
	case name != "":
		text += fmt.Sprintf(" (%q at %s)", name, address)
	case address != "":
		text += fmt.Sprintf(" (at %s)", address)
	}
	return text
}

func (o *Owner) client() (name, address string) {
	if o.Client == nil {
		return "", ""
	}
	return o.Client()
}

func (o *Owner) logFields() []any {
	name, address := o.client()
	return []any{"kind", o.Kind, "topic", o.Topic, "receiver", o.Name, "name", name, "address", address}
}

func (h *health) problems() []string {
	problems := h.setAsideProblems()
	h.mu.Lock()
	defer h.mu.Unlock()
	if time.Since(h.failure.at) < failureShown {
		problems = append(problems, h.failure.text)
	}
	if time.Since(h.loss.at) < lossShown {
		problems = append(problems, h.loss.text)
	}
	if time.Since(h.refusal.at) < refusalShown {
		problems = append(problems, h.refusal.text)
	}
	return problems
}

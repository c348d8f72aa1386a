// Package discard reports the backlogs that end with their subscription, link or topic. A [Counter] counts them on all
// nodes for the command that removes them. A [Journal] warns of them on the node that discards them, whatever the cause.
package discard

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/wake"
	"floe/fsm"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/http/api"
)

const (
	// shownFor is how long the status lists a discarded backlog.
	shownFor = 10 * time.Minute
	// maxShown limits the entries in the status. The smallest of any more are summed up in one line.
	maxShown = 10
	// flushInterval is the minimum time between two searches of the history for the log.
	flushInterval = 100 * time.Millisecond
)

// Journal turns the backlogs that this node discards into warnings. It is safe for concurrent use.
type Journal struct {
	view  func() *fsm.View
	log   hclog.Logger
	added wake.Signal

	adding  sync.Mutex
	pending []delivery.Discard

	mu      sync.Mutex
	entries []entry
	others  entry // the sum of the entries beyond maxShown
}

// entry sums up the backlogs of one topic that were discarded for one cause.
type entry struct {
	topic, cause string
	receiver     string // the first one
	several      bool
	harmful      bool // floe itself ended the backlog of a durable topic
	events       int
	at           time.Time
}

// NewJournal returns an empty journal, which looks up causes in the history of view.
func NewJournal(view func() *fsm.View, log hclog.Logger) *Journal {
	return &Journal{view: view, log: log, added: wake.NewSignal()}
}

// Add records a discarded backlog. It does not block, so the hub may call it under its locks.
func (j *Journal) Add(d delivery.Discard) {
	j.adding.Lock()
	defer j.adding.Unlock()
	j.pending = append(j.pending, d)
	j.added.Notify()
}

// Run logs the discarded backlogs until ctx is done.
func (j *Journal) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		wake.On(ctx, j.added)
		j.flush()
		wake.After(ctx, flushInterval)
	}
	j.flush()
	return nil
}

// flush forgets old entries, and logs and enters the pending discards.
func (j *Journal) flush() {
	j.mu.Lock()
	defer j.mu.Unlock()
	expired := func(e entry) bool { return time.Since(e.at) > shownFor }
	if j.entries = slices.DeleteFunc(j.entries, expired); expired(j.others) {
		j.others = entry{}
	}
	j.adding.Lock()
	pending := j.pending
	j.pending = nil
	j.adding.Unlock()
	if len(pending) == 0 {
		return
	}
	changes, _ := j.view().History.After(0)
	removals := removalsIn(changes)
	for _, d := range pending {
		kind := "subscriber"
		cause, requested := removals.cause(d)
		if d.Link {
			kind = "link"
		}
		j.log.Warn("backlog discarded", "kind", kind, "topic", d.Topic, "receiver", d.Receiver, "dropped", d.Events, "cause", cause)
		j.enter(entry{topic: d.Topic, cause: cause, receiver: fmt.Sprintf("%s %q", kind, d.Receiver), events: d.Events, at: time.Now(),
			harmful: d.Durable && !requested})
	}
}

func (j *Journal) enter(e entry) {
	if i := slices.IndexFunc(j.entries, func(old entry) bool { return old.topic == e.topic && old.cause == e.cause }); i >= 0 {
		old := &j.entries[i]
		old.events, old.at, old.several = old.events+e.events, e.at, old.several || old.receiver != e.receiver
		old.harmful = old.harmful || e.harmful
		return
	}
	if len(j.entries) == maxShown {
		slices.SortStableFunc(j.entries, func(a, b entry) int { return a.events - b.events })
		j.others = entry{events: j.others.events + j.entries[0].events, at: e.at, harmful: j.others.harmful || j.entries[0].harmful}
		j.entries = j.entries[1:]
	}
	j.entries = append(j.entries, e)
}

// Problems describes the durable backlogs that this node, whose id is given, has discarded recently without a request.
func (j *Journal) Problems(node string) []string { return j.describe(node, true) }

// Warnings describes the other backlogs that it has discarded recently.
func (j *Journal) Warnings(node string) []string { return j.describe(node, false) }

func (j *Journal) describe(node string, harmful bool) (warnings []string) {
	j.flush()
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, e := range j.entries {
		if e.harmful != harmful {
			continue
		}
		if e.several {
			e.receiver += " and others"
		}
		warnings = append(warnings, fmt.Sprintf("node %s discarded %s for %s of topic %q at %s: %s",
			node, api.Plural(e.events, "queued event"), e.receiver, e.topic, e.at.UTC().Format(time.RFC3339), e.cause))
	}
	if j.others.events > 0 && j.others.harmful == harmful {
		warnings = append(warnings, fmt.Sprintf("node %s discarded %s of other backlogs; the log has the causes",
			node, api.Plural(j.others.events, "queued event")))
	}
	return warnings
}

// removals holds the latest change that removed each topic, link and subscription.
type removals struct {
	topics        map[topics.ID]*fsm.Change
	links         map[uint64]*fsm.Change    // by serial
	subscriptions map[[2]string]*fsm.Change // by topic and identity, because the history has no serials for them
	restored      bool                      // the history begins with the restoration of a backup
}

func removalsIn(changes []*fsm.Change) removals {
	r := removals{topics: map[topics.ID]*fsm.Change{}, links: map[uint64]*fsm.Change{}, subscriptions: map[[2]string]*fsm.Change{}}
	for _, c := range changes {
		r.restored = r.restored || c.Kind == fsm.KindCommitRestore
		for _, t := range c.Topics {
			if !t.Made {
				r.topics[t.ID] = c
			}
		}
		for _, l := range c.Links {
			if l.Is == nil {
				r.links[l.Was.Serial] = c
			}
		}
		for _, s := range c.Subscriptions {
			if !s.Made {
				r.subscriptions[[2]string{s.Topic, label(s.Identity)}] = c
			}
		}
	}
	return r
}

// label returns the name by which package delivery knows a receiver.
func label(id topics.Identity) string {
	if id.Category == "" {
		return id.Name
	}
	return id.Category + "/" + id.Name
}

// cause explains a discard. The hub knows only that a receiver is gone, unless it removed the receiver itself.
// requested is false if a node is known to have decided on it.
func (r removals) cause(d delivery.Discard) (text string, requested bool) {
	var what string
	var by *fsm.Change
	switch {
	case errors.Is(d.Cause, delivery.ErrOtherCluster):
		return "this node now belongs to another cluster", true
	case errors.Is(d.Cause, delivery.ErrTopicGone):
		what, by = "the topic was destroyed", r.topics[d.TopicID]
	case !errors.Is(d.Cause, delivery.ErrReceiverGone):
		return fmt.Sprintf("it was removed after a failure: %v", d.Cause), false
	case d.Link:
		what, by = "the link was removed", r.links[d.Serial]
	default:
		what, by = "the subscription was removed", r.subscriptions[[2]string{d.Topic, d.Receiver}]
	}
	switch {
	case by == nil && r.restored:
		return "a backup without it was restored", true
	case by == nil:
		return what, true
	case by.Kind == fsm.KindReap:
		return "it was removed as dead", false
	}
	op, _ := by.Describe()
	return what + " (" + op + ")", by.Kind != fsm.KindEndSubscriptions
}

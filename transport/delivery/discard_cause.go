package delivery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"floe/cluster/wake"
	"floe/fsm"
	"floe/topics"
)

// explainEvery is the minimum time between two searches of the history for the log.
const explainEvery = 100 * time.Millisecond

// discardQueue holds the discards whose cause has yet to be found in the history, which takes too long for the hub's lock.
type discardQueue struct {
	added     wake.Signal
	reporting sync.Mutex // makes the status wait for the discards that were taken

	mu      sync.Mutex
	pending []Discard
}

func (q *discardQueue) add(d Discard) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.pending = append(q.pending, d)
	q.added.Notify()
}

func (q *discardQueue) take() []Discard {
	q.mu.Lock()
	defer q.mu.Unlock()
	pending := q.pending
	q.pending = nil
	return pending
}

func (h *Hub) watchDiscards(ctx context.Context) {
	for wake.On(ctx, h.discards.added) {
		h.reportDiscards()
		wake.After(ctx, explainEvery)
	}
}

// reportDiscards reports the pending discards as losses.
func (h *Hub) reportDiscards() {
	h.discards.reporting.Lock()
	defer h.discards.reporting.Unlock()
	pending := h.discards.take()
	if len(pending) == 0 {
		return
	}
	past := removalsAfter(h.cluster.View(), 0)()
	for _, d := range pending {
		from := party{kind: "subscriber", topic: d.Topic, name: d.Receiver}
		if past.isLink(d) {
			from.kind = "link"
		}
		if past.isGroup(d) {
			from = from.asGroup()
		}
		cause, requested := past.cause(d)
		// An ordinary subscriber subscribes again when it returns, but nothing brings a link back.
		routine := !d.Durable && !past.isLink(d)
		h.budget.losses.report(h.log, loss{
			kind: lostWithReceiver, from: from, events: d.Events, cause: cause, harmless: requested || routine,
		})
	}
}

// pastRemovals holds the changes that removed each topic, link and subscription.
type pastRemovals struct {
	topics        map[topics.ID]*fsm.Change
	links         map[uint64]*fsm.Change      // by serial
	subscriptions map[[2]string][]*fsm.Change // by topic and identity, because the history has no serials for them
	groups        map[[2]string]bool          // likewise; whether the subscription was a queue group
	restored      bool                        // the history begins with the restoration of a backup
}

// removalsAfter returns the removals after an index. It reads the history only if they are needed.
func removalsAfter(v *fsm.View, index uint64) func() pastRemovals {
	return sync.OnceValue(func() pastRemovals {
		changes, _ := v.History.After(index)
		return pastRemovalsIn(changes)
	})
}

func pastRemovalsIn(changes []*fsm.Change) pastRemovals {
	r := pastRemovals{
		topics: map[topics.ID]*fsm.Change{}, links: map[uint64]*fsm.Change{},
		subscriptions: map[[2]string][]*fsm.Change{}, groups: map[[2]string]bool{},
	}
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
				key := [2]string{s.Topic, labelOf(s.Identity)}
				r.subscriptions[key] = append(r.subscriptions[key], c)
				r.groups[key] = s.Group
			}
		}
	}
	return r
}

// ofSubscription returns the removal of the subscription that existed at an index, or the latest if that is 0. It returns
// nil if the history has none.
func (r pastRemovals) ofSubscription(topic, label string, index uint64) (found *fsm.Change) {
	for _, c := range slices.Backward(r.subscriptions[[2]string{topic, label}]) {
		if index == 0 {
			return c
		}
		if c.Index <= index {
			break
		}
		found = c
	}
	return found
}

// isLink also recognizes a link whose events came in a hand-over, which gives only its serial.
func (r pastRemovals) isLink(d Discard) bool { return d.Link || r.links[d.Serial] != nil }

// isGroup goes by the identity if the history lacks the removal, as after a restore.
func (r pastRemovals) isGroup(d Discard) bool {
	group, known := r.groups[[2]string{d.Topic, d.Receiver}]
	if known {
		return group
	}
	_, named := topics.GroupName(d.Receiver)
	return d.Durable && named
}

// errLinkMoved is the cause for the events that a link's old receiver had in flight.
var errLinkMoved = fmt.Errorf("%w from its old address", ErrReceiverGone)

// cause explains a discard. The hub knows only that a receiver is gone, unless it removed the receiver itself.
// requested is true only if a user is known to have asked for the removal.
func (r pastRemovals) cause(d Discard) (text string, requested bool) {
	var what string
	var by *fsm.Change
	switch {
	case errors.Is(d.Cause, ErrOtherCluster):
		return "this node now belongs to another cluster", false
	case errors.Is(d.Cause, ErrTopicGone):
		what, by = "the topic was destroyed", r.topics[d.TopicID]
	case errors.Is(d.Cause, errLinkMoved):
		return "they were in flight when the link moved, and may have reached its old address", false
	case !errors.Is(d.Cause, ErrReceiverGone):
		return fmt.Sprintf("it was removed after a failure: %v", d.Cause), false
	case r.isLink(d):
		what, by = "the link was removed", r.links[d.Serial]
	case r.isGroup(d):
		what, by = "the queue group was removed", r.ofSubscription(d.Topic, d.Receiver, 0)
	default:
		what, by = "the subscription was removed", r.ofSubscription(d.Topic, d.Receiver, 0)
	}
	switch {
	case by == nil && r.restored:
		return "a backup without it was restored", true
	case by == nil:
		return what, errors.Is(d.Cause, ErrTopicGone) // no node destroys a topic by itself
	case by.Kind == fsm.KindReap:
		return "it was removed as dead", false
	case by.Kind == fsm.KindDropGroup: // the name of that change is not a command
		return what, true
	}
	op, _ := by.Describe()
	return what + " (" + op + ")", by.Kind != fsm.KindEndSubscriptions
}

package native

import (
	"errors"
	"math"
	"strings"
	"sync/atomic"

	"floe/topics"
	"floe/transport/internal/subject"
)

// The most subscriptions by subject; see subscription.load.
const (
	maxClientSubscriptions = 250_000
	maxNodeSubscriptions   = 1_000_000
)

// The errors of [Client.Subscribe].
var (
	ErrInvalidSubject       = errors.New("invalid subject")
	ErrTooManySubscriptions = errors.New("too many subscriptions")
)

// LiteralSubject reports whether a subject has no wildcard and no empty token.
func LiteralSubject(name string) bool { return subject.Literal(name) }

// subscription is that of a client, or stands for all of another node with the
// same pattern and group.
type subscription struct {
	subject.Entry[*subscription]
	group  string
	client *Client
	outlet *outlet
	weight atomic.Int64 // the members that it stands for

	id string
	// Guarded by the client's queue.
	slot            int
	received, limit uint64
}

func newSubscription(p pattern) *subscription {
	s := &subscription{group: p.group, limit: math.MaxUint64}
	s.Pattern, s.Value = p.subject, s
	s.weight.Store(1)
	return s
}

func (s *subscription) queue() *queue {
	if s.client != nil {
		return s.client.queue
	}
	return s.outlet.queue
}

// load is what the subscription counts against the limits: more than one if it
// takes much memory.
func (s *subscription) load() int {
	return 1 + (len(s.Pattern)+len(s.group)+len(s.id))/256 + strings.Count(s.Pattern, ".")/8
}

// Subscribe subscribes to the subjects that match, in a queue group unless group is
// empty. It does nothing if the id is in use.
func (c *Client) Subscribe(id, subjects, group string) error {
	if !subject.ValidPattern(subjects) || len(subjects)+len(group) > math.MaxUint16 {
		return ErrInvalidSubject
	}
	c.Commit()
	n, s := c.native, newSubscription(pattern{subjects, group})
	s.id, s.client = id, c
	n.mu.Lock()
	defer n.mu.Unlock()
	if c.leaving || c.subs[id] != nil {
		return nil
	}
	if c.load+s.load() > maxClientSubscriptions || n.load+s.load() > maxNodeSubscriptions || !c.assignSlot(s) {
		return ErrTooManySubscriptions
	}
	if _, subscribed := n.clients[c]; !subscribed {
		n.clients[c] = struct{}{}
		c.queue.setLimits(n.limits)
	}
	c.subs[id] = s
	n.subjects.Add(&s.Entry)
	c.count(s, 1)
	c.unsettled, c.untold = n.seq, true
	return nil
}

// Unsubscribe ends a subscription once it has received that many messages in all.
// Those in the queue are still delivered.
func (c *Client) Unsubscribe(id string, after uint64) {
	c.Commit()
	n := c.native
	n.mu.Lock()
	defer n.mu.Unlock()
	if s := c.subs[id]; s != nil && c.setLimit(s, after) {
		c.unsettled, c.untold = n.seq, true
	}
}

// UnsubscribeAll ends all subscriptions, and ignores later ones.
func (c *Client) UnsubscribeAll() {
	c.native.mu.Lock()
	defer c.native.mu.Unlock()
	if c.leaving = true; len(c.subs) > 0 {
		c.native.tell()
	}
	for _, s := range c.subs {
		c.setLimit(s, 0)
	}
}

// expire ends a subscription that has reached its limit.
func (c *Client) expire(s *subscription) {
	c.native.mu.Lock()
	defer c.native.mu.Unlock()
	if c.subs[s.id] == s {
		c.setLimit(s, 0)
		c.native.tell()
	}
}

// setLimit reports whether the limit ended the subscription; native.mu is held.
func (c *Client) setLimit(s *subscription, limit uint64) (ended bool) {
	c.queue.mu.Lock()
	if s.limit, ended = limit, s.received >= limit; ended {
		c.slots.retire(s.slot, c.queue.mark())
	}
	c.queue.mu.Unlock()
	if ended {
		delete(c.subs, s.id)
		c.native.subjects.Remove(&s.Entry)
		c.count(s, -1)
	}
	return ended
}

// count records that a subscription began (1) or ended (-1); native.mu is held.
func (c *Client) count(s *subscription, change int) {
	c.load += change * s.load()
	c.native.load += change * s.load()
	c.native.changePattern(pattern{s.Pattern, s.group}, change)
}

func (c *Client) assignSlot(s *subscription) (ok bool) {
	q := c.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.byTopic == nil {
		q.byTopic = map[topics.ID]*tally{}
	}
	s.slot, ok = c.slots.assign(s.id, q)
	return ok
}

// slots numbers the subscriptions of a client for the tags of its queue. A number
// is used again only when no queued message has it.
type slots struct {
	ids     []string
	bytes   int // roughly what the slots take
	retired []retiredSlot
}

type retiredSlot struct {
	slot int
	mark uint64
}

// slotBytes and maxSlotBytes limit a client that keeps subscribing and
// unsubscribing while it reads nothing.
const (
	slotBytes    = 32
	maxSlotBytes = maxClientSubscriptions * (256 + slotBytes)
)

func (s *slots) assign(id string, q *queue) (slot int, ok bool) {
	switch {
	case len(s.retired) > 0 && q.passed(s.retired[0].mark):
		slot, s.retired = s.retired[0].slot, s.retired[1:]
	case s.bytes > maxSlotBytes:
		return 0, false
	default:
		slot, s.ids = len(s.ids), append(s.ids, "")
		s.bytes += slotBytes
	}
	s.bytes += len(id) - len(s.ids[slot])
	s.ids[slot] = id
	return slot, true
}

func (s *slots) retire(slot int, mark uint64) { s.retired = append(s.retired, retiredSlot{slot, mark}) }

package native

import (
	"errors"
	"math"
	"slices"
	"strings"
	"sync/atomic"

	"floe/topics"
	"floe/topics/access"
	"floe/topics/subject"
)

// Limits on the subscriptions by subject, in the units of subscription.load.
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

// subscription is one subscription of a local client, or represents all subscriptions with the same pattern and group:
// those of another node, or the local members of a queue group. Exactly one of client, outlet and members is set.
type subscription struct {
	subject.Entry[*subscription]
	group   string
	client  *Client
	outlet  *outlet
	members *members
	weight  atomic.Int64 // number of queue group members that it represents; at least 1
	readers atomic.Int64 // how many of another node's members are readers; see group_readers.go
	work    workload     // if it is a worker; see group_worker.go
	// behind is set while the subscribers on the outlet's node are reported to be behind.
	behind atomic.Pointer[remotePressure]

	// routes are the index entries of a client's subscription: usually only itself. Any other has it as its parent.
	// Guarded by Native.mu.
	routes []*subscription
	parent *subscription
	// parts, if set, are the parts of the pattern that the client's grant permits. Guarded by Native.mu.
	parts []string
	// private is set for the route on which a subscription receives its principal's private replies.
	private bool

	as       slot // how the client has named it
	position int  // in members.list, if it has a group; guarded by Native.mu
	// Guarded by the mutex of its queue.
	slot            int
	received, limit uint64
	places          map[topics.ID]*place // in the latest values; see values.go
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

// hasLeft reports whether s represents the queue group members of another node, and none is left. A router may have
// matched it just before. s may be nil, and the mutex of its queue must be held.
func (s *subscription) hasLeft() bool { return s != nil && s.limit == 0 }

// isStalled reports whether s represents another node, and the stream to that node is stalled.
func (s *subscription) isStalled() bool { return s.outlet != nil && s.outlet.stall.active.Load() }

// load returns how much the subscription counts against the limits: 1, or more if it needs a lot of memory.
func (s *subscription) load() int {
	return 1 + (len(s.Pattern)+len(s.group)+len(s.as.id))/256 + strings.Count(s.Pattern, ".")/8
}

// Subscribe subscribes to the matching subjects, in a queue group unless group is empty. It does nothing if the id is
// in use. It returns an *access.Denial if the client's grant permits none of the subjects.
func (c *Client) Subscribe(id, subjects, group string) error {
	return c.subscribe(slot{id: id}, subjects, group)
}

// SubscribeJSON is like [Client.Subscribe], and sets [Delivery.JSON] for the subscription's messages.
func (c *Client) SubscribeJSON(id, subjects, group string) error {
	return c.subscribe(slot{id: id, json: true}, subjects, group)
}

func (c *Client) subscribe(as slot, subjects, group string) error {
	if !subject.ValidPattern(subjects) || len(subjects)+len(group) > math.MaxUint16 {
		return ErrInvalidSubject
	}
	c.Commit()
	s := newSubscription(pattern{subjects, group})
	s.as = as
	s.client = c

	added, err := c.add(s)
	if added {
		s.giveFirstTurns(nil)
	}
	return err
}

// add makes a new subscription receive messages, unless its id is in use.
func (c *Client) add(s *subscription) (added bool, err error) {
	n := c.native
	n.mu.Lock()
	defer n.mu.Unlock()
	if g := c.guard.Load(); !g.maySubscribe(s.Pattern) {
		return false, g.permissions.Deny(access.Subscribe, s.Pattern)
	}
	if c.leaving || c.subs[s.as.id] != nil {
		return false, nil
	}
	if c.load+s.load() > maxClientSubscriptions || n.load+s.load() > maxNodeSubscriptions {
		return false, ErrTooManySubscriptions
	}
	if ok := c.assignSlot(s); !ok {
		return false, ErrTooManySubscriptions
	}
	if _, subscribed := n.clients[c]; !subscribed {
		n.clients[c] = struct{}{}
		c.queue.setLimits(n.limits)
	}
	c.subs[s.as.id] = s
	c.register(s)
	n.addInlets()
	c.subscribed, c.unsettled, c.unannounced = n.seq, n.seq, true
	return true, nil
}

// Unsubscribe removes a subscription once it has received a total of after messages. Queued messages are still
// delivered.
func (c *Client) Unsubscribe(id string, after uint64) {
	c.Commit()
	n := c.native
	n.mu.Lock()
	defer n.mu.Unlock()
	s := c.subs[id]
	if s == nil {
		return
	}
	if removed := c.setLimit(s, after); removed {
		c.unsettled, c.unannounced = n.seq, true
	}
}

// UnsubscribeAll removes all subscriptions, and makes later calls of Subscribe do nothing.
func (c *Client) UnsubscribeAll() {
	c.native.mu.Lock()
	defer c.native.mu.Unlock()
	c.leaving = true
	if len(c.subs) > 0 {
		c.native.notifyChanged()
	}
	for _, s := range c.subs {
		c.setLimit(s, 0)
	}
}

// expire removes a subscription that has reached its message limit.
func (c *Client) expire(s *subscription, limit uint64) {
	c.native.mu.Lock()
	defer c.native.mu.Unlock()
	if c.subs[s.as.id] == s && c.setLimit(s, limit) {
		c.native.notifyChanged()
	}
}

// setLimit sets the message limit of s, and removes s if the limit is reached. It reports whether it removed s.
// native.mu must be held.
func (c *Client) setLimit(s *subscription, limit uint64) (ended bool) {
	c.queue.mu.Lock()
	s.limit, ended = limit, s.received >= limit
	if ended {
		c.slots.retire(s.slot, c.queue.mark())
	}
	c.queue.mu.Unlock()
	if ended {
		delete(c.subs, s.as.id)
		c.unregister(s)
		c.freePlaces(s)
	}
	return ended
}

// register makes a subscription receive messages, on all nodes. It replaces earlier routes without a gap.
// native.mu must be held.
func (c *Client) register(s *subscription) {
	old := s.routes
	s.routes = c.routesOf(s)
	for _, route := range s.routes {
		if !slices.Contains(old, route) {
			c.native.index(route)
		}
	}
	for _, route := range old {
		if !slices.Contains(s.routes, route) {
			c.native.unindex(route)
		}
	}
	c.count(s, 1)
	if len(s.routes) == 0 { // a grant has suspended it
		c.freePlaces(s)
	}
}

// unregister reverses register. native.mu must be held.
func (c *Client) unregister(s *subscription) {
	for _, route := range s.routes {
		c.native.unindex(route)
	}
	c.count(s, -1)
}

// count records that a subscription was added (1) or removed (-1). native.mu must be held.
func (c *Client) count(s *subscription, change int) {
	entries := len(s.routes)
	if s.hasPrivateRoute() { // it is free, so that a grant does not lower the limit
		entries--
	}
	load := change * s.load() * max(1, entries, len(s.parts))
	c.load += load
	c.native.load += load
	for _, route := range s.routes {
		for p := range route.announced {
			c.native.changePattern(p, change)
		}
	}
}

func (c *Client) assignSlot(s *subscription) (ok bool) {
	q := c.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.byTopic == nil {
		q.byTopic = map[topics.ID]*tally{}
	}
	s.slot, ok = c.slots.assign(s.as, q)
	return ok
}

// slots assigns each subscription of a client a number, for use in queue tags. A number is reused only when no queued
// message carries it.
type slots struct {
	list    []slot
	bytes   int // approximate memory use
	retired []retiredSlot
}

// slot is what the writer must know of a subscription, also after that has ended.
type slot struct {
	id   string
	json bool
}

type retiredSlot struct {
	slot int
	mark uint64
}

// slotBytes and maxSlotBytes limit the memory used by a client that keeps subscribing and unsubscribing without
// reading.
const (
	slotBytes    = 32
	maxSlotBytes = maxClientSubscriptions * (256 + slotBytes)
)

func (s *slots) assign(as slot, q *queue) (number int, ok bool) {
	switch {
	case len(s.retired) > 0 && q.passed(s.retired[0].mark):
		number, s.retired = s.retired[0].slot, s.retired[1:]
	case s.bytes > maxSlotBytes:
		return 0, false
	default:
		number, s.list = len(s.list), append(s.list, slot{})
		s.bytes += slotBytes
	}
	s.bytes += len(as.id) - len(s.list[number].id)
	s.list[number] = as
	return number, true
}

func (s *slots) retire(slot int, mark uint64) { s.retired = append(s.retired, retiredSlot{slot, mark}) }

package relay

import (
	"cmp"

	"floe/routing"
)

// Fate is the outcome of one copy of a traced message.
type Fate int

const (
	// Waiting means that the copy is queued or being written.
	Waiting Fate = iota
	// Delivered means completely written to the socket, or published on a topic.
	Delivered
	// Dropped means that the copy was certainly dropped.
	Dropped
	// Unsure means that the copy has left the queue, and that some messages were delivered and others dropped in the
	// meantime.
	Unsure
	// Nobody means that no member of the group was eligible.
	Nobody
)

var fateNames = [...]string{"waiting", "delivered", "dropped", "delivered_or_dropped", "nobody"}

// String returns the name used in traces.
func (f Fate) String() string { return fateNames[f] }

// Copy is the trace record of one copy of a message.
type Copy struct {
	// Group lists the endpoint group, one member of which gets the copy. It is nil for a reply, and for a message
	// routed by MEID.
	Group []string
	// To is the chosen member as the route names it, or empty if there is none.
	To string
	// Passed lists the members that were skipped for a reason other than round-robin order. It includes To if that was
	// chosen only as a last resort.
	Passed []Passed
	// Before is the number of messages ahead of the copy in its queue.
	Before uint64
	Fate   Fate
	// Delivered and Dropped count the messages that left the queue between the copy's arrival and the time its outcome
	// was known. They exclude later messages that a full queue rejected.
	Delivered uint64
	Dropped   [reasons]uint64
	// Connected reports whether the endpoint was connected at the last check. If not, LastError has the reason, when
	// known.
	Connected bool
	LastError string

	out  *outbox
	e    *endpoint // nil for a reply
	was  Counts    // the outbox's acceptedCounts just after the copy was queued
	done bool
}

// Passed is a skipped group member, with a human-readable reason.
type Passed struct{ Member, Why string }

// group starts the record of the copy for one endpoint group.
func (t *Traced) group(members []string) {
	if t != nil {
		t.Copies = append(t.Copies, &Copy{Group: members, Fate: Nobody, done: true})
	}
}

// to sets the destination of the latest copy, and returns that copy.
func (t *Traced) to(name string) *Copy {
	if t == nil {
		return nil
	}
	c := t.Copies[len(t.Copies)-1]
	c.To = name
	return c
}

// published records the result of publishing the latest copy on a topic.
func (t *Traced) published(topic string, reason Reason, ok bool) {
	switch c := t.to(routing.TopicPrefix + topic); {
	case !ok:
		c.drop(reason)
	case c != nil:
		c.Fate = Delivered
	}
}

// markLoop records that the latest copy's destination turned out to be a listener of this cluster.
func (t *Traced) markLoop(name string) {
	if c := t.to(""); c != nil {
		c.Passed = append(c.Passed, Passed{name, isListener})
	}
}

const isListener = "it is a listener of this cluster"

// drop records that the copy was dropped before it was queued.
func (c *Copy) drop(why Reason) {
	if c != nil {
		c.Fate, c.done = Dropped, true
		c.Dropped[why] = 1
	}
}

// put records that the copy was queued. o.mu must be held.
func (c *Copy) put(o *outbox) {
	if c != nil {
		c.Fate, c.done = Waiting, false
		c.out, c.was, c.Before = o, o.acceptedCounts(), o.counts.Queued-1
	}
}

// poll updates the copy's outcome, and reports whether it is final.
func (c *Copy) poll() bool {
	if c.done {
		return true
	}
	c.out.mu.Lock()
	defer c.out.mu.Unlock()
	now := c.out.acceptedCounts()
	c.Fate = fateOf(c.was, now)
	if c.Fate != Delivered && c.out.busy {
		c.Fate = Waiting // the write in progress may include it
	}
	c.done = c.Fate != Waiting
	c.Delivered = now.Delivered - c.was.Delivered
	for i := range c.Dropped {
		c.Dropped[i] = now.Dropped[i] - c.was.Dropped[i]
	}
	c.Connected = c.out.link != nil
	c.LastError = ""
	if !c.Connected && c.e != nil && c.e.lastErr != nil {
		c.LastError = c.e.lastErr.Error()
	}
	return c.done
}

// acceptedCounts returns the counts without the messages that the full queue rejected. o.mu must be held.
func (o *outbox) acceptedCounts() Counts {
	c := o.counts
	for i, n := range o.refused {
		c.Offered -= n
		c.Dropped[i] -= n
	}
	return c
}

// fateOf infers the outcome of the message that was last in the queue when the counts were was. It relies on messages
// leaving in order.
func fateOf(was, now Counts) Fate {
	delivered := now.Delivered - was.Delivered
	lost := now.Lost() - was.Lost()
	switch {
	case now.Queued > 0 && delivered+lost < was.Queued:
		return Waiting
	case lost == 0:
		return Delivered
	case delivered == 0:
		return Dropped
	}
	return Unsure
}

// tracedHealth is like memberHealth, and also records skipped members in the trace. Relay.mu must be held, at least for
// reading.
func (t *router) tracedHealth(member string) routing.Health {
	h := t.memberHealth(member)
	if h != routing.Alive {
		c := t.record.Copies[len(t.record.Copies)-1]
		c.Passed = append(c.Passed, Passed{member, t.skipReason(member)})
	}
	return h
}

// traceOwner records the owner of the message's MEID, which is its only possible receiver, and any problem with that
// owner.
func (t *router) traceOwner(owner string) {
	t.record.Owner = owner
	t.record.group(nil)
	t.relay.mu.RLock()
	defer t.relay.mu.RUnlock()
	t.tracedHealth(owner)
}

// skipReason explains why memberHealth does not rate a member as alive. Relay.mu must be held, at least for reading.
func (t *router) skipReason(member string) string {
	if _, is := routing.Topic(member); is {
		return "the message was made of a topic's event"
	}
	e := t.relay.endpoints[member]
	_, ours := t.snap.nodes.names[member]
	switch {
	case ours || e != nil && e.ours.Load():
		return isListener
	case t.origin.has(member):
		return "it is the sender itself"
	case t.snap.isDead(member):
		return "the nodes that probe found it dead"
	}
	return cmp.Or(e.skipReason(), "it can't be reached") // it may have recovered since memberHealth ran
}

// skipReason explains why groups skip the endpoint, or returns "" if they do not. e is nil for an endpoint that was
// never used.
func (e *endpoint) skipReason() string {
	switch {
	case e == nil:
	case e.full.Load():
		return "its queue was full a moment ago"
	case e.dead.Load():
		return "it can't be reached"
	}
	return ""
}

// PassedOver explains why this node skips an endpoint in groups, based on its own attempts to send there. It returns ""
// if the node does not skip it.
func (r *Relay) PassedOver(name string) (why string) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.endpoints[name].skipReason()
}

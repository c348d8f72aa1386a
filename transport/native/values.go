package native

import (
	"encoding/binary"
	"maps"
	"slices"
	"sync"

	"floe/topics"
	"floe/topics/subject"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
	"floe/transport/latest"
)

// The plain subscribers of a topic with the policy --latest are served by their own node, from its copy of the values. A change gives
// each of them a turn in its queue; see turns.go. Such a topic's events enter the streams between nodes only for queue groups.

// PutForGroups offers an event to the queue groups that match its topic; see [delivery.Sink].
func (n *Native) PutForGroups(id topics.ID, name string, ev *delivery.Event, b *delivery.Burst) {
	if n.subjects.Len() == 0 {
		return
	}

	r := eventRouters.Get().(*eventRouter)
	r.onlyGroups = true
	r.subject = subject.Append(r.subject[:0], name)
	r.route(n, id, ev, b, b != nil)
}

// PutForGroups routes the original message to the queue groups.
func (p *messageSink) PutForGroups(id topics.ID, name string, _ *delivery.Event, _ *delivery.Burst) {
	r := &p.router
	r.commit()
	r.onlyGroups = true
	p.Put(nil, id, name, nil, nil, false)
	r.commit()
	r.onlyGroups = false
	r.reached = true // the value is kept
}

// ValuesChanged gives a turn to this node's plain subscribers of a topic; see [delivery.Tap]. The publisher only wakes their writers.
func (n *Native) ValuesChanged(t latest.Topic) {
	for _, s := range n.wants.of(t.ID()).local {
		s.giveTurn(t)
	}
	if n.subjects.Len() == 0 {
		return
	}

	r := eventRouters.Get().(*eventRouter)
	defer eventRouters.Put(r)
	r.subject = subject.Append(r.subject[:0], t.Name)
	r.matches = n.subjects.Match(r.matches[:0], r.subject)
	for _, s := range r.matches {
		if s.client != nil && s.group == "" && s.parent == nil {
			s.giveTurn(t, false)
		}
	}
	clear(r.matches)
}

// giveFirstTurns has a client's subscription read all values, or only those that a former guard has withheld. The subscription must
// already receive them, so that it misses no change.
func (s *subscription) giveFirstTurns(former *guard) {
	if s.group != "" {
		return
	}

	for _, t := range s.client.native.values.Matching(s.Pattern) {
		if former == nil || !former.receives(subject.Append(nil, t.Name)) {
			s.giveTurn(t, former != nil)
		}
	}
}

func (s *subscription) giveTurn(t latest.Topic, fromStart bool) {
	c, added := s.client, false
	c.queue.mu.Lock()
	if fromStart {
		delete(s.places, t.ID())
	}
	if s.received < s.limit {
		added = c.queue.addTurn(s.placeIn(t))
	}
	c.queue.mu.Unlock()

	if added {
		c.writer.Wake()
	}
}

// placeIn returns the subscription's place in a topic. The mutex of its queue must be held.
func (s *subscription) placeIn(t latest.Topic) *place {
	if p := s.places[t.ID()]; p != nil && p.topic == t {
		return p
	}

	if s.places == nil {
		s.places = map[topics.ID]*place{}
	}
	if g := s.client.native.config.Cluster.View().Graph; len(s.places) > 2*g.Len() { // a wildcard would keep every topic that it has seen
		maps.DeleteFunc(s.places, func(id topics.ID, _ *place) bool { return g.ByID(id) == nil })
	}
	p := &place{topic: t, subscription: s}
	s.places[t.ID()] = p
	return p
}

// valuesLeft returns how many more values the subscription may get. One that has ended without a limit still has its queued turns.
// The mutex of its queue must be held.
func (s *subscription) valuesLeft() int {
	if s.limit == 0 {
		return bundleEvents
	}
	return int(min(bundleEvents, s.limit-min(s.limit, s.received)))
}

func (s *Subscriber) giveTurn(t latest.Topic) {
	q := s.queue
	q.mu.Lock()
	if p := s.places[t.ID()]; p == nil || p.topic != t {
		s.places[t.ID()] = &place{topic: t}
	}
	added := q.addTurn(s.places[t.ID()])
	q.mu.Unlock()

	if added {
		q.wake.Notify()
	}
}

// giveFirstTurns has a new subscriber read the present values of its topics.
func (s *Subscriber) giveFirstTurns() {
	for _, id := range s.ids() {
		if t, hasValues := s.native.values.Holding(id); hasValues {
			s.giveTurn(t)
		}
	}
}

// valueBuffers holds the memory of [valueOutput] while no writer has values.
var valueBuffers = sync.Pool{New: func() any { return new(valueOutput) }}

// valueOutput has the messages that one call of [Client.Take] has made of values.
type valueOutput struct {
	data   []byte
	values []latest.Value // scratch
}

// takeTurn appends the next values of the turn that is due. It returns their size. The queue's reading must be held, and not its mutex.
func (c *Client) takeTurn(dst []Delivery, p *place, maxBytes int) (_ []Delivery, bytes int) {
	if c.valueOutput == nil {
		c.valueOutput = valueBuffers.Get().(*valueOutput)
	}
	out, q, s := c.valueOutput, c.queue, p.subscription
	start := len(out.data)
	out.data = subject.Append(out.data, p.topic.Name)
	name := slices.Clip(out.data[start:])

	q.mu.Lock()
	limit := latest.Batch{Values: s.valuesLeft(), Bytes: maxBytes}
	if s.places[p.topic.ID()] != p { // the place that has replaced it has its own turn
		limit.Values = 0
	}
	q.mu.Unlock()
	if c.NoEcho {
		limit.Except = c.router.burst.Publisher
	}
	g := c.guard.Load()
	if g != nil && !g.receives(name) { // a wider grant begins again
		limit.Values = 0
	}

	values := q.readTurn(out.values[:0], p, limit)
	for _, v := range values {
		out.data = appendValueMessage(out.data, v)
	}
	clear(values)
	out.values = values

	as := c.countValues(s, len(values))
	if len(values) > 0 {
		dst = append(dst, Delivery{ID: as.id, JSON: as.json, Subject: name, msgs: out.data[start+len(name):], guard: g})
	}
	return dst, len(out.data) - start
}

// countValues counts values against the limit of a subscription, and returns its slot.
func (c *Client) countValues(s *subscription, count int) slot {
	c.queue.mu.Lock()
	defer c.queue.mu.Unlock()
	s.received += uint64(count)
	if limit := s.limit; count > 0 && limit > 0 && s.received >= limit {
		go c.expire(s, limit) // it needs native.mu, which must not follow the writer's locks
	}
	return s.as
}

// releaseValues ends the use of the last take's messages.
func (c *Client) releaseValues() {
	if out := c.valueOutput; out != nil && cap(out.data) <= 4*batchBytes {
		out.data = out.data[:0]
		valueBuffers.Put(out)
	}
	c.valueOutput = nil
}

// appendValueMessage appends a value as a message of a bundle.
func appendValueMessage(dst []byte, v latest.Value) []byte {
	parts, _ := proto.ParseTail(v.Tail) // the store has parsed it
	const headerRoom = 256
	head := len(dst)
	dst = append(slices.Grow(dst, headerRoom+len(v.Tail)), make([]byte, msgHead)...)

	dst, m := appendMessage(dst, &parts)
	if m.Header == 0 { // appendMessage has left the payload where it is
		dst = append(dst, m.Data...)
	}
	binary.BigEndian.PutUint32(dst[head+2:], uint32(m.Header))
	binary.BigEndian.PutUint32(dst[head+6:], uint32(len(m.Data)))
	return dst
}

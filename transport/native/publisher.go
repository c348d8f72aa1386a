package native

import (
	"bytes"
	"strings"

	"floe/topics"
	"floe/topics/subject"
	"floe/transport/delivery"
)

// publisher is the publishing side of a [Client]. Subscribers by subject receive its messages unchanged. A message is
// converted to an Ice event only if its topic has other kinds of receivers.
type publisher struct {
	router    router
	converter converter

	// The subject of the latest messages and the cached result of looking it up.
	subject   []byte
	topic     *delivery.Topic // nil if the subject names no topic
	asEvents  bool
	uncounted int

	refusal error  // see Refusal
	current Msg    // the message that is being published as an event
	target  []byte // scratch buffer for the subject of a topic that the event reaches
}

// Publish publishes a message, whose bytes must stay unchanged until Commit. It returns false if the message has a
// reply subject and no subscription received it.
func (p *publisher) Publish(name []byte, m *Msg) bool {
	if !bytes.Equal(name, p.subject) {
		p.lookUp(name)
	}
	request := len(m.Reply) > 0
	if request {
		p.router.commit()
		p.router.reached = false
	}
	if p.asEvents {
		ev := p.converter.eventFor(p.topic, m)
		p.current = *m
		p.topic.PublishVia(ev, p.router.burst, (*messageSink)(p))
		p.current = Msg{}
		ev.Release()
	} else {
		p.uncounted++
		p.router.add(m)
	}
	if request {
		p.router.commit()
	}
	return !request || p.router.reached
}

// HasReceipts reports whether a subject names a topic whose policy has receipts.
func (p *publisher) HasReceipts(name []byte) bool {
	if !bytes.Equal(name, p.subject) {
		p.lookUp(name)
	}
	return p.topic != nil && p.topic.HasReceipts()
}

// Store publishes a request without its reply subject, for the caller to answer after [delivery.Burst.Confirm]. It returns
// false if no subscriber gets the message, because it was refused or would reach no durable receiver.
func (p *publisher) Store(name []byte, m *Msg) bool {
	p.refusal = nil
	p.router.from.queue.endLimits() // the publisher must get each receipt and refusal
	if !bytes.Equal(name, p.subject) {
		p.lookUp(name)
	}
	if p.topic == nil {
		return false
	}
	p.current = Msg{Data: m.Data, Header: m.Header}
	ev := p.converter.eventFor(p.topic, &p.current)
	p.topic.StoreVia(ev, p.router.burst, (*messageSink)(p))
	p.current = Msg{}
	ev.Release()
	provisional, refusal := p.router.burst.Accepted(true)
	p.refusal = refusal
	return provisional || refusal == nil && p.topic.HoldsValues()
}

// Refusal returns the error with which a topic refused the message of the last call of Store, or nil.
func (p *publisher) Refusal() error { return p.refusal }

// Burst returns the burst of the client's messages, which has their outcome on durable topics.
func (p *publisher) Burst() *delivery.Burst { return p.router.burst }

// Fits reports whether the Ice subscribers and links that a message would reach can take an event of its size.
func (p *publisher) Fits(name []byte, m *Msg) bool {
	n := p.router.native
	if len(m.Data) <= n.config.MessageSizeMax/8 { // converting the headers at most triples their size
		return true
	}
	topic, ok := subject.TopicName(name)
	if !ok {
		return true
	}
	t, asEvents := n.lookUp(topic)
	if !asEvents {
		return true
	}
	ev := new(converter).eventFor(t, m)
	defer ev.Release()
	return len(ev.Tail) <= t.MaxTail(ev.Cost)
}

func (p *publisher) lookUp(name []byte) {
	p.Commit()
	p.subject, p.topic, p.asEvents = append(p.subject, name...), nil, false
	if topic, ok := subject.TopicName(name); ok {
		p.topic, p.asEvents = p.router.native.lookUp(topic)
	}
	id := topics.ID(0)
	if p.topic != nil {
		id = p.topic.ID()
	}
	p.router.address(name, id)
}

// lookUp returns a topic, and whether any of its receivers needs events.
func (n *Native) lookUp(name string) (t *delivery.Topic, events bool) {
	if hub, ok := n.config.Hub.(*delivery.Hub); ok {
		t, sinkOnly := hub.Lookup(name)
		return t, !sinkOnly
	}
	t = n.config.Hub.Topic(strings.Clone(name)) // the copy keeps name off the heap
	return t, t != nil
}

// Commit moves the published messages into the queues of their subscribers.
func (p *publisher) Commit() {
	switch {
	case p.uncounted == 0:
	case p.topic == nil:
		p.router.native.counts.withoutTopic.Add(uint64(p.uncounted))
	default:
		p.topic.CountPublished(p.uncounted)
	}
	p.router.commit()
	p.subject, p.uncounted = p.subject[:0], 0
}

// Answer delivers a message to one matching subscription of the client itself. It prefers an inbox to a pattern such as ">".
// It reports whether the client has such a subscription.
func (p *publisher) Answer(name []byte, m Msg) (delivered bool) {
	p.Commit()
	r := &p.router
	r.address(name, 0)
	r.matches = expandGroups(r.native.subjects.Match(r.matches[:0], name))
	if len(r.matches) > 1 {
		moveFirst(r.matches, (*subscription).awaitsReplies)
	}
	msgs := []Msg{m}
	bundle := r.bundle(msgs)
	for _, s := range r.matches {
		if s.client == r.from && r.give(s, msgs, bundle, r.native.budget.Now()) > 0 {
			delivered = true
			break
		}
	}
	clear(r.matches)
	r.release(bundle)
	return delivered
}

// messageSink is a delivery.Sink that routes the original message instead of the event converted from it.
type messageSink publisher

// Put counts a durable queue group as reached. After "no responders", a requester would publish the event again.
func (p *messageSink) Put(groups []string, id topics.ID, name string, _ *delivery.Event, _ *delivery.Burst, _ bool) {
	p.router.reached = p.router.reached || groups != nil
	if p.router.native.subjects.Len() > 0 {
		p.target = subject.Append(p.target[:0], name)
		p.router.addressExcept(groups, p.target, id)
		p.router.add(&p.current)
	}
}

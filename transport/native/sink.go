package native

import (
	"sync"

	"floe/topics"
	"floe/topics/subject"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

// eventRouter routes events that did not come from a client. It never pauses for a slow subscriber, because its caller's
// connection carries other topics too.
type eventRouter struct {
	router
	converter
}

var eventRouters = sync.Pool{New: func() any { return new(eventRouter) }}

// Put offers an event to the subscriptions that match its topic, except for the named durable queue groups; see
// [delivery.Sink].
func (n *Native) Put(groups []string, id topics.ID, name string, ev *delivery.Event, b *delivery.Burst, wait bool) {
	if n.subjects.Len() == 0 {
		return
	}
	r := eventRouters.Get().(*eventRouter)
	r.durable = groups
	r.subject = subject.Append(r.subject[:0], name)
	r.route(n, id, ev, b, wait)
}

// route offers an event to the subscriptions that match r.subject, and returns r to its pool.
func (r *eventRouter) route(n *Native, id topics.ID, ev *delivery.Event, b *delivery.Burst, wait bool) {
	r.native, r.topic, r.burst, r.wait = n, id, b, wait
	if r.match() {
		r.offer([]Msg{r.message(ev)})
	}
	r.durable = nil
	r.onlyGroups = false
	eventRouters.Put(r)
}

// PutAll is like [Native.Put] for each of the events, but queues them in bundles. It may wait for the spool.
func (n *Native) PutAll(id topics.ID, name string, events []proto.Event, b *delivery.Burst) {
	if n.subjects.Len() == 0 {
		return
	}
	r := eventRouters.Get().(*eventRouter)
	defer eventRouters.Put(r)
	r.subject = subject.Append(r.subject[:0], name)
	r.native, r.topic, r.burst, r.wait = n, id, b, true
	if !r.match() {
		return
	}

	buf := r.buf[:0]
	for i := range events {
		var m Msg
		buf, m = appendMessage(buf, &events[i])
		if !r.hasRoomFor(&m) {
			r.flush()
			buf, m = appendMessage(buf[:0], &events[i])
		}
		r.collect(&m)
	}
	r.flush()
	r.keep(buf)
}

// flush offers the collected messages.
func (r *eventRouter) flush() {
	if len(r.msgs) > 0 && r.match() {
		r.offerCollected()
	}
	r.dropCollected()
}

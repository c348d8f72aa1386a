package relay

import (
	"encoding/binary"

	"floe/routing"
	"floe/transport/internal/auth"
	"floe/transport/rmr/proto"
)

// mode selects which kinds of destination a router delivers to.
type mode int

const (
	allDestinations mode = iota
	topicsOnly           // the sender delivers to the endpoints itself
	noTopics             // messages made from a topic's events
)

// maxOrigins limits a router's cache of senders. A full cache is cleared.
const maxOrigins = 1024

// router routes the messages of one goroutine. It does not allocate per message.
type router struct {
	relay  *Relay
	mode   mode
	health func(endpoint string) routing.Health

	origins     map[originKey]*origin
	appsVersion uint64 // the version of apps that origins was built from
	peer        peerIdentity
	authorizer  auth.Authorizer
	access      *auth.Session // of the last sender to a topic
	pauses      catchUpPauses

	// State of the message being routed.
	snap    *snapshot
	origin  *origin
	frame   []byte
	msg     *proto.Message
	from    *inbound // nil if this node created the message
	record  *Traced  // nil unless a trace wants the message
	flushes *flushList
}

// flushList holds the outboxes that one goroutine must flush.
type flushList struct{ list []*outbox }

func (d *flushList) add(o *outbox) { d.list = append(d.list, o) }

func (d *flushList) flush() {
	for i, o := range d.list {
		o.flush()
		d.list[i] = nil
	}
	d.list = d.list[:0]
}

type originKey struct{ src, srcIP string }

func newRouter(r *Relay, m mode, d *flushList) *router {
	t := &router{relay: r, mode: m, flushes: d, authorizer: auth.Authorizer{Cluster: r.cfg.Cluster, Optional: true}}
	t.health = t.memberHealth
	return t
}

// route forwards m to each of its destinations. Replies go to from, which is nil if this node created m. If m has no
// destination, route returns the reason and false, and the caller must count the drop.
func (t *router) route(frame []byte, m *proto.Message, from *inbound) (Reason, bool) {
	t.frame, t.msg, t.from = frame, m, from
	t.snap = t.relay.newest()
	claimed := t.sender(m)
	t.origin = t.actualOrigin(claimed)
	t.record = t.beginRecord()
	reason, ok := t.learnAndRoute(claimed)
	t.record.end(reason, ok)
	t.frame, t.msg, t.snap, t.record = nil, nil, nil, nil // an idle connection must not keep an old table alive
	return reason, ok
}

// beginRecord starts the trace record of the current message, or returns nil if no trace wants it.
func (t *router) beginRecord() *Traced {
	if t.relay.watches.All() == nil {
		return nil
	}
	came := FromEvent
	if t.from != nil {
		came = Sent
	}
	record := t.relay.newRecord(t.msg, came, t.origin)
	if record != nil && t.from != nil {
		record.Peer = t.from.to
	}
	return record
}

// traceRefused traces a message that Config.Access denies.
func (t *router) traceRefused(m *proto.Message, from *inbound) {
	if t.relay.watches.All() == nil {
		return
	}
	t.msg, t.from, t.snap = m, from, t.relay.newest()
	t.origin = t.sender(m)
	t.beginRecord().end(NotAllowed, false)
	t.msg, t.snap = nil, nil
}

// sender returns the origin that a message's header names. It does not allocate for a cached origin.
func (t *router) sender(m *proto.Message) *origin {
	if t.appsVersion != t.snap.apps.version {
		t.appsVersion, t.origins = t.snap.apps.version, nil
		if own := t.peer.own; own != nil {
			t.peer.own = t.originOf(originKey{own.Source, own.Address})
		}
	}
	if o := t.origins[originKey{string(m.Src), string(m.SrcIP)}]; o != nil {
		return o
	}
	return t.originOf(originKey{string(m.Src), string(m.SrcIP)})
}

func (t *router) originOf(key originKey) *origin {
	o := t.origins[key]
	if o == nil {
		if t.origins == nil || len(t.origins) >= maxOrigins {
			t.origins = map[originKey]*origin{}
		}
		o = t.snap.apps.origin(key.src, key.srcIP)
		t.origins[key] = o
	}
	return o
}

// lookUp returns the current message's entry in a table, or nil.
func (t *router) lookUp(table *routing.Table) *routing.Entry {
	return table.Lookup(t.msg.Type, t.msg.SubID, t.origin.Sender)
}

func (t *router) byEntry() (Reason, bool) {
	var e *routing.Entry
	if t.mode == topicsOnly {
		e = t.topicEntry()
	} else {
		e = t.lookUp(t.snap.table)
	}
	if e == nil {
		return NoEntry, false
	}
	t.relay.routes.add(e)
	t.record.byEntry(e)
	switch {
	case t.mode == topicsOnly:
		return NoEntry, t.publishAll(e)
	case e.ByMEID:
		return t.byMEID()
	}
	reason, served, barred := NoEntry, false, uint64(0)
	for group := range e.Groups {
		switch t.serve(e, group) {
		case groupServed:
			served = true
		case groupIsSender:
			reason = DeadEndpoint
		case groupLoops:
			reason = DeadEndpoint
			barred++
		}
	}
	if served {
		t.relay.dropped[DeadEndpoint].Add(barred)
	}
	return reason, served
}

func (t *router) byMEID() (Reason, bool) {
	owner, ok := t.snap.meids.Owner(string(t.msg.MEID))
	if !ok {
		return UnknownMEID, false
	}
	if t.record != nil {
		t.traceOwner(owner)
	}
	return DeadEndpoint, !t.barred(owner) && t.send(owner)
}

// groupResult is the result of sending a copy to one endpoint group.
type groupResult int

const (
	groupServed   groupResult = iota // published, queued, or counted as dropped
	groupSkipped                     // the group has only topics, and the message was made from an event
	groupIsSender                    // the group has only the sender, which the RMR library also skips
	groupLoops                       // all other members are listeners of this cluster
)

// serve sends a copy to one member of a group.
func (t *router) serve(e *routing.Entry, group int) groupResult {
	if t.mode == noTopics && allTopics(e.Groups[group]) {
		return groupSkipped
	}
	health := t.health
	if t.record != nil {
		t.record.group(e.Groups[group])
		health = t.tracedHealth
	}
	t.relay.mu.RLock()
	member, ok := t.relay.turns.Pick(e, group, health)
	t.relay.mu.RUnlock()
	if !ok {
		return t.barredGroup(e.Groups[group])
	}
	if topic, is := routing.Topic(member); is {
		t.publish(topic)
	} else if !t.send(member) {
		return groupLoops
	}
	return groupServed
}

// barredGroup returns the reason why no member of a group may get the message.
func (t *router) barredGroup(group []string) groupResult {
	for _, member := range group {
		if _, topic := routing.Topic(member); !topic && !t.origin.has(member) {
			return groupLoops
		}
	}
	return groupIsSender
}

// publishAll publishes a copy on one topic of each group that has topics.
func (t *router) publishAll(e *routing.Entry) (served bool) {
	for group := range e.Groups {
		member, ok := t.relay.topicTurns.Pick(e, group, onlyTopics)
		if !ok {
			continue
		}
		topic, _ := routing.Topic(member)
		t.record.group(e.Groups[group])
		t.publish(topic)
		served = true
	}
	return served
}

func (t *router) publish(topic string) {
	if t.snap.grants != nil {
		t.access = t.authorizer.Anonymous(t.access, t.from.addr)
		if err := t.access.CheckPublish(topic); err != nil {
			t.record.published(topic, NotAllowed, false)
			t.relay.dropped[NotAllowed].Add(1)
			t.relay.cfg.Denied(t.from.to, err)
			return
		}
	}
	reason, ok := t.relay.cfg.Publish(topic, t.msg)
	t.record.published(topic, reason, ok)
	if ok {
		t.relay.published.Add(1)
	} else {
		t.from.listener.logDrop(t.from.addr, reason, t.msg, t.from.in.nc.RemoteAddr(), "topic", topic)
		t.relay.dropped[reason].Add(1)
	}
}

func onlyTopics(member string) routing.Health {
	if _, is := routing.Topic(member); is {
		return routing.Alive
	}
	return routing.Barred
}

func allTopics(group []string) bool {
	for _, member := range group {
		if _, is := routing.Topic(member); !is {
			return false
		}
	}
	return true
}

// memberHealth rates a group member as a destination for the current message. Relay.mu must be held, at least for
// reading.
func (t *router) memberHealth(member string) routing.Health {
	if _, is := routing.Topic(member); is {
		if t.mode == noTopics {
			return routing.Barred
		}
		return routing.Alive
	}
	if t.barred(member) {
		return routing.Barred
	}
	if t.snap.isDead(member) {
		return routing.Dead
	}
	switch e := t.relay.endpoints[member]; {
	case e == nil:
		return routing.Alive
	case e.ours.Load():
		return routing.Barred
	case e.dead.Load() || e.full.Load():
		return routing.Dead
	case t.mode == noTopics && e.wouldDrop(len(t.frame)): // a link sends on as long as another member has room
		return routing.Dead
	}
	return routing.Alive
}

// barred reports whether an endpoint belongs to the sender, or is a listener of this cluster and would cause a loop.
func (t *router) barred(endpoint string) bool {
	_, ours := t.snap.nodes.names[endpoint]
	return ours || t.origin.has(endpoint)
}

// send queues the frame for an endpoint. If the endpoint turns out to be a listener of this cluster, it returns false
// and counts nothing.
func (t *router) send(name string) bool {
	for {
		e := t.relay.endpoint(name)
		switch {
		case e == nil:
			t.relay.dropped[Stopped].Add(1)
			t.record.to(name).drop(Stopped)
			return true
		case e.ours.Load():
			t.record.markLoop(name)
			return false
		}
		if t.from != nil {
			t.relay.remember(e.id, t.from.id, t.msg)
		}
		record := t.record.to(name)
		if record != nil {
			record.e = e
		}
		switch e.put(t.frame, record) {
		case putMustFlush:
			t.flushes.add(&e.outbox)
			return true
		case putUnreachable:
			t.relay.logUnreachable(name, t.msg)
			return true
		case putQueued, putDropped:
			return true
		}
		// The endpoint was just retired as idle. The next iteration creates a new one.
	}
}

// setLength makes sure that a frame starts with its length in little endian. The RMR library reads it that way, and
// would otherwise wait forever for the rest of the frame.
func setLength(frame []byte) {
	if n := uint32(len(frame)); binary.LittleEndian.Uint32(frame) != n {
		binary.LittleEndian.PutUint32(frame, n)
	}
}

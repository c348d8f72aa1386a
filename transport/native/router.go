package native

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"floe/topics"
	"floe/transport/delivery"
)

const (
	// bundleEvents and bundleBytes limit a bundle; a single message may be larger.
	bundleEvents = 512
	bundleBytes  = 63 << 10
)

// router collects consecutive messages of one subject, and offers them as a bundle to the matching subscriptions. It is
// not safe for concurrent use.
type router struct {
	native *Native
	burst  *delivery.Burst
	wait   bool    // the router may block until the spool has caught up
	from   *Client // nil if the messages are not from a client of this node
	inlet  *inlet  // nil if the messages are not from another node

	envelope
	topic topics.ID // 0 if the subject names no topic
	// durable names the queue groups that get the messages from their backlogs instead.
	durable []string
	// onlyGroups is set for a topic that holds values, whose plain subscribers read those.
	onlyGroups bool
	origin     []byte // of the latest job, which the next usually shares
	msgs       []Msg
	size       int
	pacer      pacer

	reached bool // at least one subscription received a message
	matches []*subscription
	nodes   []servedNode      // outlets that already have the current bundle
	groups  map[*queue]string // used by overlap
	// unsealed lists the queues in which the router has opened a parcel since sealParcels.
	unsealed []*queue
	// offeredAt is the time of the latest offer, or 0 if the router may have waited for the spool since; see now.
	offeredAt int64
}

type servedNode struct {
	outlet   *outlet
	pressure pressure
}

// address sets the subject of the messages that follow.
func (r *router) address(name []byte, topic topics.ID) { r.addressExcept(nil, name, topic) }

// addressExcept is like address, and leaves out the given durable queue groups.
func (r *router) addressExcept(durable []string, name []byte, topic topics.ID) {
	if topic != r.topic || !bytes.Equal(name, r.subject) || !slices.Equal(durable, r.durable) {
		r.commit()
		r.subject, r.topic, r.durable = append(r.subject[:0], name...), topic, durable
	}
}

// add adds a message, whose bytes must stay unchanged until commit.
func (r *router) add(m *Msg) {
	if !r.hasRoomFor(m) {
		r.commit()
	}
	r.collect(m)
}

func (r *router) hasRoomFor(m *Msg) bool {
	limit := r.native.bundles.Load()
	return len(r.msgs) < limit.events && r.size+m.size() <= limit.bytes
}

func (r *router) collect(m *Msg) {
	r.msgs = append(r.msgs, *m)
	r.size += m.size()
}

// bundleLimit is the size of bundles under the current queue limits.
type bundleLimit struct {
	events, bytes int
	// urgent is set if queues are limited. Writers are then flushed immediately, not at the end of the burst.
	urgent bool
}

// bundleLimitFor keeps bundles small relative to the queue limits, because a queue drops entire bundles.
func bundleLimitFor(l delivery.Limits) *bundleLimit {
	b := &bundleLimit{bundleEvents, bundleBytes, l.Events > 0 || l.Bytes > 0}
	if l.Events > 0 {
		b.events = min(b.events, l.Events/16)
	}
	if l.Bytes > 0 {
		b.bytes = min(b.bytes, l.Bytes/16)
	}
	return b
}

// commit offers the collected messages to the matching subscriptions.
func (r *router) commit() {
	if len(r.msgs) == 0 {
		return
	}
	earlier := r.reached
	r.reached = false
	matched, reply := r.match(), isAnyInbox(r.subject)
	onlyObserved := reply && matched && !slices.ContainsFunc(r.matches, (*subscription).awaitsReplies)
	if matched {
		r.offerCollected()
	}
	unclaimed := reply && !r.reached
	if onlyObserved {
		unclaimed = r.hops == 0 // only the publisher's node knows that no other node has the requester
	}
	if unclaimed {
		r.native.unclaimed.Add(uint64(len(r.msgs)))
	}
	r.reached = r.reached || earlier
	if pause := r.pacer.after(r.size); pause > 0 && r.inlet != nil {
		r.requestPause(pause)
	} else if pause > 0 {
		r.burst.Flush()
		time.Sleep(pause)
	}
	r.dropCollected()
}

// offerCollected offers the collected messages to the subscriptions that match has found.
func (r *router) offerCollected() {
	if len(r.msgs) == 1 || !r.overlap() {
		r.offer(r.msgs)
		return
	}
	for i := range r.msgs {
		r.match()
		r.offer(r.msgs[i : i+1])
	}
}

func (r *router) dropCollected() {
	clear(r.msgs)
	r.msgs, r.size = r.msgs[:0], 0
}

func (r *router) match() bool {
	r.matches = r.native.subjects.Match(r.matches[:0], r.subject)
	if r.hops > 0 { // forwarded here; the publisher's node serves the other groups and nodes
		r.matches = slices.DeleteFunc(r.matches, func(s *subscription) bool {
			return s.group != string(r.group) || s.group == "" && s.client == nil
		})
	} else if r.from != nil && r.from.NoEcho {
		r.matches = slices.DeleteFunc(r.matches, r.echoes)
	}
	if r.onlyGroups {
		r.matches = slices.DeleteFunc(r.matches, func(s *subscription) bool { return s.group == "" })
	}
	if r.durable != nil {
		r.matches = slices.DeleteFunc(r.matches, func(s *subscription) bool { return slices.Contains(r.durable, s.group) })
	}
	return len(r.matches) > 0
}

// echoes reports whether s belongs to a publisher that does not want its own messages.
func (r *router) echoes(s *subscription) bool {
	return r.from != nil && r.from.NoEcho && s.client == r.from
}

// overlap reports whether one client may receive the bundle through two subscriptions. It would then see the messages
// out of order.
func (r *router) overlap() bool {
	matched, members, oneGroup := len(r.matches), 0, r.matches[0].group != ""
	for _, s := range r.matches {
		oneGroup = oneGroup && s.group == r.matches[0].group
		if s.members != nil {
			members += int(s.weight.Load())
		}
	}
	if matched == 1 || oneGroup {
		return false
	}
	if members > len(r.msgs)*matched {
		return true // routing the messages one by one costs less than checking each member
	}
	all := expandGroups(r.matches)
	defer clear(all[matched:])
	if r.groups == nil {
		r.groups = map[*queue]string{}
	}
	defer clear(r.groups)
	for _, s := range all {
		if s.members != nil {
			continue
		}
		group, twice := r.groups[s.queue()]
		if twice && (group != s.group || group == "" && s.client != nil) {
			return true
		}
		r.groups[s.queue()] = s.group
	}
	return false
}

// offer delivers msgs to each matching subscription without a queue group, and to one member of each group.
func (r *router) offer(msgs []Msg) {
	var shared *delivery.Event
	now, members := r.now(), r.matches[:0]
	for _, s := range r.matches {
		switch {
		case s.group != "":
			members = append(members, s)
		case len(r.matches) == 1:
			r.giveOwn(s, msgs, now)
		case s.client != nil || !r.noteServed(s, now):
			if shared == nil {
				shared = envelope{subject: r.subject, hops: 1}.bundle(msgs)
			}
			r.give(s, msgs, shared, now)
		}
	}
	if shared != nil {
		r.release(shared)
	}
	if len(members) > 0 {
		r.offerGroups(members, msgs, now)
	}
	clear(r.matches)
	clear(r.nodes)
	r.nodes = r.nodes[:0]
	if r.burst != nil && r.native.bundles.Load().urgent {
		r.burst.Flush()
	}
}

// now returns the time for an offer. While the messages of a read only fill parcels, they share one reading of the clock.
func (r *router) now() int64 {
	if r.offeredAt == 0 || len(r.unsealed) == 0 {
		r.offeredAt = r.native.budget.Now()
	}
	return r.offeredAt
}

// noteServed reports whether the node of s already has the current bundle, and records the pressure of s if so.
func (r *router) noteServed(s *subscription, now int64) bool {
	for _, served := range r.nodes {
		if served.outlet == s.outlet {
			r.pacer.note(s.pressure(served.pressure, now))
			return true
		}
	}
	return false
}

func (r *router) release(bundle *delivery.Event) {
	r.offeredAt = 0
	if r.wait {
		r.native.budget.Pace(bundle, r.burst)
	} else {
		r.native.budget.Enforce(bundle)
	}
	bundle.Release()
}

// give offers bundle, which encodes msgs, to a subscription and returns how many messages it accepted.
func (r *router) give(s *subscription, msgs []Msg, bundle *delivery.Event, now int64) int {
	took := len(msgs)
	if s.client != nil {
		took = s.client.put(s, r, msgs, packing{bundle: bundle}, now)
	} else {
		i, queued := item{r.topic, bundle}, pressure{}
		if held := r.from != nil && r.from.subscribed != 0 && r.from.hold(s, i); !held {
			var ok bool
			if queued, ok = s.outlet.putFor(s, i, now, r.burst); !ok {
				return 0
			}
		}
		r.nodes = append(r.nodes, servedNode{s.outlet, queued})
		r.pacer.note(s.pressure(queued, now))
	}
	r.reached = r.reached || took > 0
	return took
}

// giveOwn offers msgs to a subscription in a bundle that no other gets, and returns how many it accepted.
func (r *router) giveOwn(s *subscription, msgs []Msg, now int64) int {
	if s.members != nil {
		return r.giveMembers(s, msgs, now)
	}
	e := envelope{r.subject, []byte(s.group), r.hops + 1}
	if r.mayParcel(s, e.bundleSize(msgs)) {
		return r.giveInParcel(s, &e, msgs, now)
	}
	bundle := e.bundle(msgs)
	took := r.give(s, msgs, bundle, now)
	r.release(bundle)
	return took
}

// offerGroups delivers msgs to queue groups. The publisher's node chooses among the members on all nodes.
func (r *router) offerGroups(members []*subscription, msgs []Msg, now int64) {
	if r.hops > 0 {
		left := r.offerForwarded(members, msgs, now)
		r.native.counts.between.Add(uint64(len(left)))
		return
	}
	slices.SortFunc(members, func(a, b *subscription) int { return strings.Compare(a.group, b.group) })
	for len(members) > 0 {
		n := 1
		for n < len(members) && members[n].group == members[0].group {
			n++
		}
		r.distribute(members[:n], msgs, now)
		members = members[n:]
	}
}

// distribute offers msgs to the members of one group, and returns those that no member accepted. Members behind a
// stalled stream get only what the others do not accept, because their node may be dead.
func (r *router) distribute(members []*subscription, msgs []Msg, now int64) []Msg {
	flowing := moveFirst(members, func(s *subscription) bool { return !s.isStalled() })
	msgs = r.share(members[:flowing], msgs, now)
	return r.share(members[flowing:], msgs, now)
}

// moveFirst moves the subscriptions that satisfy first to the front, and returns their number.
func moveFirst(all []*subscription, first func(*subscription) bool) (count int) {
	for i, s := range all {
		if first(s) {
			all[i], all[count] = all[count], s
			count++
		}
	}
	return count
}

// share splits msgs into consecutive runs in proportion to the members' weights, rounding at random. It returns the
// messages that no member accepted.
func (r *router) share(members []*subscription, msgs []Msg, now int64) []Msg {
	if len(members) == 0 || len(msgs) == 0 {
		return msgs
	}
	total := int64(0)
	for _, s := range members {
		total += s.weight.Load()
	}
	done, share := 0, rand.Int64N(total)
	for i := 0; i < 2*len(members) && done < len(msgs); i++ {
		s, end := members[i%len(members)], len(msgs) // a second round offers the messages that were not accepted
		if i < len(members) {
			share += s.weight.Load() * int64(len(msgs))
			end = int(min(int64(end), share/total))
		}
		if end > done {
			done += r.giveOwn(s, msgs[done:end], now)
		}
	}
	return msgs[done:]
}

// receive routes a bundle from another node.
func (r *router) receive(topic topics.ID, bundle []byte) error {
	e, msgs, ok := openBundle(bundle)
	if !ok || e.hops == 0 || topic >= parcelTag {
		return errFrame
	}
	r.envelope, r.topic = e, topic
	d := Delivery{msgs: msgs}
	for m := new(Msg); d.Next(m); {
		if err := r.receiveMessage(m); err != nil {
			return err
		}
	}
	if d.read != len(msgs) {
		return errFrame
	}
	r.commit()
	r.envelope = envelope{} // it points into the frame, which may be large
	return nil
}

func (r *router) receiveMessage(m *Msg) error {
	switch r.hops {
	case hopsEvent:
		return r.receiveEvent(m)
	case hopsAnswer:
		return r.receiveAnswer(m)
	}
	r.add(m)
	return nil
}

package client

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"slices"
	"strconv"

	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

// An event that is handed over must reach the same node of the other cluster as those before and after it, so it
// carries its path in a note. An unanswered request must also stay one unit, wherever its backlog is split. The note of
// its first event therefore has all its events, and the others are only counted.

// linkPath is the way of a handed-over event. The zero value is that of this node's own events.
type linkPath struct {
	inherited bool
	node      string  // the node that accepted the event
	home      address // that node's home, if it had one
	// origin and seq identify the unanswered request that had the event, if any.
	origin string
	seq    uint64
	// asks is set if the link asks whether that request has arrived, instead of repeating it. See [doubts].
	asks bool
}

// note encodes the path. Events may be appended to it.
func (p linkPath) note() []byte {
	b := proto.AppendInt32(proto.AppendString(nil, p.node), int32(p.home.kind))
	b = proto.AppendInt32(proto.AppendString(b, p.home.host), p.home.port)
	b = proto.AppendString(proto.AppendString(b, p.home.resource), p.origin)
	return proto.AppendString(nil, proto.AppendInt64(b, int64(p.seq)))
}

// encodedPath returns the path in an event's note, or nil.
func encodedPath(ev *delivery.Event) []byte {
	_, note := ev.Split()
	if note == nil {
		return nil
	}
	d := proto.NewDecoder(note, proto.Encoding11)
	return d.Bytes()
}

func parsePath(b []byte) linkPath {
	if b == nil {
		return linkPath{}
	}
	d := proto.NewDecoder(b, proto.Encoding11)
	text := func() string { return string(d.Bytes()) }
	p := linkPath{true, text(), address{proto.EndpointType(d.Int32()), text(), d.Int32(), text()}, text(), uint64(d.Int64()), false}
	if d.Finish() != nil {
		return linkPath{}
	}
	return p
}

// appendEvents appends what has to be sent for an event on this path.
func (p *linkPath) appendEvents(dst []proto.Event, ev *delivery.Event) []proto.Event {
	if p.asks {
		return dst
	}
	if p.origin == "" {
		return append(dst, ev.Parts())
	}
	_, note := ev.Split()
	d := proto.NewDecoder(note, proto.Encoding11)
	for d.Bytes(); d.Left() > 0 && d.Err() == nil; {
		if e := d.Event(); d.Err() == nil {
			dst = append(dst, e)
		}
	}
	return dst
}

func (c *Client) ownPath(cluster string) linkPath {
	return linkPath{node: c.config.Origin, home: c.homes.get(cluster)}
}

// HandoverNote returns the note for this node's events to another cluster. It implements [delivery.Opener].
func (c *Client) HandoverNote(cluster string) []byte { return c.ownPath(cluster).note() }

// Cluster returns the id of the floe cluster that the link leads to, or "". It takes no lock.
func (s *link) Cluster() string {
	if to := s.client.config.Clusters.Target(s.from, s.serial); to != nil {
		return to.Cluster
	}
	return s.firstCluster
}

func (s *link) newOrigin() string {
	return s.client.config.Origin + "/" + strconv.FormatUint(s.serial, 10) + "/" + rand.Text()
}

// Recall returns the events of the unanswered requests to the queue, in a form in which any node can repeat them. A reply
// that still arrives then applies to no event.
func (s *link) Recall() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.recall()
}

func (s *link) recall() {
	defer s.setPath(linkPath{})
	durable := s.receiver.Durable()
	atMostOnce := s.origin == "" && !durable
	if atMostOnce || len(eventsOf(s.requests)) == 0 {
		return
	}
	if durable {
		s.recordDoubts()
	} else if s.path.origin == "" {
		for _, r := range s.requests {
			s.noteRequest(r)
		}
		s.origin = s.newOrigin() // after many later requests, the receiver would take these for duplicates
	}
	s.receiver.Return(eventsOf(s.requests))
	s.requests = slices.Delete(s.requests, s.sent, len(s.requests))
	for i := range s.requests {
		s.requests[i].events = nil
	}
	s.awaitReplies()
	s.preferred = ""
}

// noteRequest replaces the events of a request with copies that describe it.
func (s *link) noteRequest(r request) {
	note := linkPath{node: s.sendingNode(), home: s.home(), origin: s.origin, seq: r.seq}.note()
	first := slices.Clone(note)
	for i, ev := range r.events {
		first = proto.AppendEvent(first, new(ev.Parts()))
		r.events[i] = ev.WithNote(note)
	}
	r.events[0] = r.events[0].WithNote(first)
}

// carriesRequest reports whether an event's note has the events of an unanswered request.
func carriesRequest(ev *delivery.Event) bool {
	_, note := ev.Split()
	d := proto.NewDecoder(note, proto.Encoding11)
	d.Bytes() // the path
	return d.Left() > 0
}

// countWithEarlier accounts for events that were sent in the note of an earlier one. They need no request of their own.
func (s *link) countWithEarlier(events []*delivery.Event) {
	if len(s.requests) == 0 {
		s.receiver.Done(len(events))
		s.leaveFinishedPath()
		return
	}
	last := &s.requests[len(s.requests)-1]
	last.events = append(last.events, events...)
}

// leaveFinishedPath forgets an inherited path that has no events left, so that later ones do not wait for its home.
func (s *link) leaveFinishedPath() {
	if s.path.inherited && len(s.requests) == 0 && s.receiver.Waiting() == 0 {
		s.setPath(linkPath{})
	}
}

// leadingPath returns the path of the first event, and the number of consecutive events that have it.
func leadingPath(events []*delivery.Event) (linkPath, int) {
	path, n := encodedPath(events[0]), 1
	for n < len(events) && bytes.Equal(encodedPath(events[n]), path) {
		n++
	}
	return parsePath(path), n
}

// continues reports whether requests on both paths have the same origin and receiver.
func (p linkPath) continues(earlier linkPath) bool {
	p.seq = earlier.seq
	return p == earlier
}

func (s *link) setPath(p linkPath) {
	if p.node != s.path.node || p.home != s.path.home {
		s.pathHome = p.home
	}
	s.path = p
}

// sendingNode returns the node that accepted the next events. The caller holds mu.
func (s *link) sendingNode() string { return cmp.Or(s.path.node, s.client.config.Origin) }

// home returns the node that must receive the next events, or the zero address. The caller holds mu.
func (s *link) home() address {
	if !s.path.inherited {
		return s.client.homes.get(s.remote.Cluster)
	}
	home := s.pathHome
	if home.kind == endpointPeer { // the cluster may have been replaced since the hand-over
		home.resource = s.remote.Cluster
	}
	return home
}

// rank orders gateways by a hash with the sending node's id. That spreads the load, and a taker that has to choose a home
// for another node's events picks the one that this node will.
func (s *link) rank(gateways []address) {
	selection := s.client.config.Selection
	s.mu.Lock()
	node := s.sendingNode()
	s.mu.Unlock()
	key := func(a address) []byte {
		sum := sha256.Sum256([]byte(node + " " + a.hostPort()))
		if selection.PreferSecure && a.secure() {
			return append([]byte{0}, sum[:]...)
		}
		return append([]byte{1}, sum[:]...)
	}
	slices.SortFunc(gateways, func(a, b address) int { return bytes.Compare(key(a), key(b)) })
}

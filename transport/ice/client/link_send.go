package client

import (
	"slices"
	"time"

	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

const (
	// forwardEvents limits a request to another floe cluster.
	forwardEvents = 1000
	// forwardBytes limits a request if the receiver's message size limit is unknown.
	forwardBytes = 128 << 10
	// serialTrip is how long a larger request to a peerSerial should take at most.
	serialTrip = 2 * time.Second

	// maxRequests limits the unanswered requests of a link to those that the receiver can tell apart.
	maxRequests = dedupeWindow
	// A target that was full gets one request at a time, and one more for every acceptsPerRequest that it has accepted since.
	// Its next refusal then wastes only a part of what it has accepted.
	acceptsPerRequest = 2
	fullProbation     = maxRequests*acceptsPerRequest - 1
	// While a link awaits a reply, it spaces requests that are not full: at most shortRequests in a round trip,
	// and at least minSpacing apart. A fast publisher would otherwise use up maxRequests with single events.
	shortRequests = 24
	minSpacing    = 2 * time.Millisecond

	// forwardOverhead is the size of a forward request without its target, context and events.
	forwardOverhead = proto.HeaderSize + 4 + len("forward") + 14
	// eventPrefix is the most that a request adds to an event's tail.
	eventPrefix = 5
	// eventMemory is about what a queue needs for an event besides its tail.
	eventMemory = 64
)

// request is a batch of events that keeps its number until it has a reply.
type request struct {
	events []*delivery.Event
	seq    uint64
	// attempt is the message that awaits a reply, or nil if the request has to be sent.
	attempt *attempt
	// leads is set if the next request may follow before the reply, by naming this one.
	leads bool
}

// keepEvents prevents the reuse of the events' memory, which a write may still read.
func (r *request) keepEvents() {
	for _, ev := range r.events {
		ev.Keep()
	}
}

func (s *link) fill(b *batch) (more bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || s.conn != b.conn || !s.hasRoom() {
		return false
	}
	if at := s.client.closesAt.Load(); at != nil && !b.conn.line.answersBy(*at) {
		return false
	}
	t, admitted := b.conn.line.admit(s)
	if !admitted {
		return false
	}
	limit := s.messageLimit()
	repeated := s.sent < len(s.requests)
	if !repeated {
		if s.deferShort(t) {
			return false
		}
		if !s.takeNext(s.requestSize(t, limit)) {
			return s.hasMore()
		}
	}
	if s.origin != "" && s.misdirected(b.conn.address) {
		if !repeated {
			s.returnFrom(s.sent)
		}
		s.leaveConnection()
		return false
	}
	r := &s.requests[s.sent]
	if repeated {
		r.events = s.receiver.DropExpired(r.events)
	}
	if !s.removeTooLarge(limit, repeated) {
		return s.hasMore()
	}
	if len(r.events) == 0 {
		s.requests = slices.Delete(s.requests, s.sent, s.sent+1)
	} else {
		s.send(b, r, limit, repeated)
	}
	return s.hasMore()
}

// hasRoom reports whether the link may send a request before its next reply.
func (s *link) hasRoom() bool {
	if s.sent == 0 {
		return true
	}
	allowed := maxRequests - s.probation/acceptsPerRequest
	return s.sent < allowed && s.requests[s.sent-1].leads
}

// hasMore reports whether the link can send now. If not, a reply or the next event schedules it.
func (s *link) hasMore() bool {
	return s.hasRoom() && (s.sent < len(s.requests) || !s.receiver.Rest())
}

// awaitReplies makes the next request wait for the replies to all earlier ones, and reports whether there are any.
func (s *link) awaitReplies() bool {
	if s.sent > 0 {
		s.requests[s.sent-1].leads = false
	}
	return s.sent > 0
}

// leaveConnection connects again once all replies have arrived, because another node could not detect duplicates.
func (s *link) leaveConnection() {
	if !s.awaitReplies() {
		s.detach()
		s.schedule(nil)
	}
}

// deferShort reports whether it is too early for a request that would not be full, and then schedules that request.
func (s *link) deferShort(t turn) bool {
	if s.sent == 0 {
		return false
	}
	last := &s.requests[s.sent-1]
	wait := max(t.trip/shortRequests, minSpacing) - time.Since(last.attempt.at)
	eventSize := max(1, last.attempt.bytes/len(last.events))
	if wait <= 0 || s.receiver.Waiting() >= min(forwardEvents, t.bytes/eventSize) {
		return false
	}
	if s.spacing == nil {
		s.spacing = time.AfterFunc(wait, s.sendDeferred)
	} else {
		s.spacing.Reset(wait)
	}
	return true
}

func (s *link) sendDeferred() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sent > 0 { // or else the last reply or a failure has decided what comes next
		s.schedule(nil)
	}
}

// messageLimit returns the size of the largest message that the link may send.
func (s *link) messageLimit() int {
	config := &s.client.config
	switch {
	case s.origin == "" && config.LinkMessageSizeMax > 0:
		return config.LinkMessageSizeMax
	case s.remoteLimit > 0:
		return min(config.MessageSizeMax, s.remoteLimit)
	}
	return config.MessageSizeMax
}

// requestSize returns the limits of the next request: its events, and the bytes of their tails.
func (s *link) requestSize(t turn, limit int) (events, bytes int) {
	declared := s.origin == "" && s.client.config.LinkMessageSizeMax > 0
	if !declared { // the request may be repeated at a node whose limit was not raised
		limit = min(limit, proto.DefaultMaxSize)
	}
	events, bytes = forwardEvents, t.bytes
	if bytes == 0 {
		if !declared && s.remoteLimit == 0 {
			return events, min(forwardBytes, limit/2)
		}
		bytes = max(forwardBytes, min(s.serialBytes, limit, s.client.windowLimit()-t.inFlight))
	}
	if declared {
		events = forwardEvents * (bytes / forwardBytes)
	}
	const envelope = 4 << 10 // for the header and the context
	return events, min(bytes, max(limit/2, limit-envelope-len(s.target)-events*eventPrefix))
}

// takeNext makes a request of the next events in the queue, and reports whether it did.
func (s *link) takeNext(maxEvents, maxBytes int) bool {
	events := s.receiver.Take(s.spare, maxEvents, maxBytes)
	if len(events) == 0 {
		return false
	}
	s.spare = nil
	s.busy = s.receiver.Waiting()*len(events[0].Tail) > maxBytes
	path, n := leadingPath(events)
	path, n = s.doubts.narrow(path, events[:n])
	if !path.continues(s.path) && s.awaitReplies() {
		s.receiver.Return(events)
		return false
	}
	s.receiver.Return(events[n:])
	s.setPath(path)
	r := request{events: slices.Delete(events, n, len(events)), seq: path.seq}
	if path.origin != "" && !path.asks && !slices.ContainsFunc(r.events, carriesRequest) {
		s.countWithEarlier(r.events)
		return false
	}
	if path.origin == "" {
		s.seq++
		r.seq = s.seq
	}
	s.requests = append(s.requests, r)
	return true
}

// returnFrom returns the events of the requests from index i on to the queue. None of them may await a reply.
func (s *link) returnFrom(i int) {
	s.receiver.Return(eventsOf(s.requests[i:]))
	s.requests = slices.Delete(s.requests, i, len(s.requests))
}

func eventsOf(requests []request) (events []*delivery.Event) {
	for _, r := range requests {
		events = append(events, r.events...)
	}
	return events
}

// send appends the first request that is not in flight to b, unless it has to wait or be split.
func (s *link) send(b *batch, r *request, limit int, repeated bool) {
	b.forward = b.forward[:0]
	size := forwardOverhead + len(s.target)
	for _, ev := range r.events {
		b.forward = s.path.appendEvents(b.forward, ev)
	}
	for i := range b.forward {
		size += proto.EventSize(&b.forward[i])
	}
	var after uint64
	if s.path.asks {
		after = r.seq
	} else if s.sent > 0 {
		after = s.requests[s.sent-1].seq
	}
	context := s.context(r.seq, after, s.remote.Cluster)
	if size+len(context) > limit && !s.path.asks { // the optional entries must not lower the size limit of events
		if s.awaitReplies() {
			return
		}
		context = s.context(r.seq, 0, "")
	}
	if size+len(context) > limit && repeated && s.path.origin == "" {
		s.returnFrom(0) // a receiver with a lower limit is a new process, which knows no numbers
		return
	}

	if s.origin != "" {
		b.conn.prepareForLinks()
		b.fullAt = min(b.fullAt, lineWrite)
	}
	r.attempt = &attempt{s, b.conn, b.conn.line.send(size+len(r.events)*eventMemory, time.Now())}
	r.leads = s.pipelined == b.conn && (len(b.forward) > 0 || s.path.asks) // the receiver does not record an empty request
	if s.sent == 0 {
		s.wrote = false
	}
	s.sent++
	s.connectFailed = false
	s.last = b.conn.address
	s.inBatches++
	b.forwardRequest(b.conn.addPending(r.attempt), s.target, context)
}

// context returns the request context, by which another floe cluster detects duplicates and gaps. It is valid until the
// next call.
func (s *link) context(seq, after uint64, cluster string) proto.Context {
	if s.origin == "" {
		return nil
	}
	origin := s.origin
	if s.path.origin != "" {
		origin = s.path.origin
	}
	s.lastContext = appendDedupeContext(s.lastContext[:0], origin, seq, after, cluster)
	return s.lastContext
}

// MaxTail returns the longest event tail that fits in a message on the link. It has to estimate the target, which is
// known only once the link is connected.
func (s *link) MaxTail() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	const slack = 32 // for the rest of the target, a growing sequence number, and the event's size prefix
	target := max(len(s.target), len(s.remote.Identity.Category)+len(s.remote.Identity.Name))
	if s.target == nil && s.remote.Cluster != "" {
		const idDigits = 16
		target = max(target, len(s.remote.Cluster)+idDigits)
	}
	return s.client.maxTail(forwardOverhead + target + len(s.context(s.seq, 0, "")) + slack)
}

package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

const (
	// forwardEvents and forwardBytes limit the size of one forward request.
	forwardEvents = 1000
	forwardBytes  = 128 << 10
)

// link forwards events to a topic on another server. It uses twoway requests, with at most one in flight.
type link struct {
	sender
	remoteLimit int // the other cluster's message size limit, or 0 if it is unknown
	from        topics.ID
	serial      uint64
	remote      topics.Remote // only resolve changes it
	origin      string        // identifies this sender to another floe cluster; empty if the peer is an IceStorm

	firstCluster string   // remote.Cluster when the link was opened
	path         linkPath // of the events that were taken last
	pathHome     address  // path.home, or the node that replaces it

	inFlight []*delivery.Event // the events of the current request
	id       int32             // id of the request in flight, or 0
	wrote    bool
	resend   bool // whether inFlight must be resent with the same sequence number
	seq      uint64
	last     address    // where inFlight was last sent
	outage   homeOutage // only resolve uses it
	// disownedBy is the node whose last reply was that it lacks the link object, or that was reported to be down.
	disownedBy address
	// preferred is the host and port of the node that inFlight was sent to before a restart.
	preferred string
	// unregistered is when the locator first reported the topic as not registered, or zero.
	unregistered time.Time
	missing      int           // number of consecutive ObjectNotExist replies
	lastContext  proto.Context // its memory is reused
}

// Link returns the sender for a link that leaves the cluster.
func (c *Client) Link(r *delivery.Receiver, t *topics.Topic, l *topics.Link) delivery.Sender {
	s := &link{from: t.ID, serial: l.Serial, remote: *l.Remote, firstCluster: l.Remote.Cluster}
	s.sender = sender{client: c, receiver: r, self: s}
	s.resolve = s.locateTopic
	if s.remote.Cluster != "" {
		s.origin = s.newOrigin()
		s.resolve = s.resolveCluster
	}
	return s
}

// Ready implements [delivery.Sender].
func (s *link) Ready(b *delivery.Burst) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.schedule(b)
}

// Urge implements [delivery.Sender].
func (s *link) Urge() {}

// Close implements [delivery.Sender].
func (s *link) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closeLocked()
}

// locateTopic wraps resolveIceStorm. It passes on ErrNotRegistered only after that has lasted for the send timeout,
// because a locator also returns it for a server that is restarting.
func (s *link) locateTopic(ctx context.Context) (route, error) {
	r, err := s.resolveIceStorm(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	if !errors.Is(err, ErrNotRegistered) {
		s.unregistered = time.Time{}
		return r, err
	}
	if s.unregistered.IsZero() {
		s.unregistered = time.Now()
	}
	if time.Since(s.unregistered) < s.client.config.SendTimeout {
		err = rejectedError{errors.New(err.Error())}
	}
	return r, err
}

// resolveIceStorm calls getLinkProxy on a topic of an IceStorm.
func (s *link) resolveIceStorm(ctx context.Context) (route, error) {
	d := proto.NewDecoder(s.remote.Proxy, proto.Encoding11)
	topic := d.Proxy()
	if err := d.Err(); err != nil {
		return route{}, fmt.Errorf("proxy of the linked topic: %w", err)
	}
	p, err := s.client.LinkProxy(ctx, &topic)
	if err != nil {
		return route{}, s.classifyLookup(err)
	}
	return s.client.route(ctx, &p, 0, failFast)
}

// classifyLookup wraps an error from getLinkProxy so that classOf can classify it.
func (s *link) classifyLookup(err error) error {
	var answer *proto.NotExistError
	if errors.As(err, &answer) && answer.Status == proto.StatusObjectNotExist {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.countMissing(err)
	}
	if errors.As(err, &answer) || errors.As(err, new(*proto.UnknownError)) {
		return rejectedError{err}
	}
	return err
}

// countMissing counts an ObjectNotExist reply. Only the second in a row is treated as permanent, because a service that
// is starting may also send one. The caller holds mu.
func (s *link) countMissing(err error) error {
	s.missing++
	if s.missing > 1 {
		return fmt.Errorf("%w: %w", ErrGone, err)
	}
	return rejectedError{err}
}

// LinkProxy calls getLinkProxy on topic. A null result is an error.
func (c *Client) LinkProxy(ctx context.Context, topic *proto.Proxy) (proto.Proxy, error) {
	r, err := c.Call(ctx, topic, "getLinkProxy", proto.ModeIdempotent, nil, nil)
	if err == nil {
		err = r.Err()
	}
	if err != nil {
		return proto.Proxy{}, fmt.Errorf("getLinkProxy: %w", err)
	}
	p, err := proxyResult(&r)
	if err == nil && p.IsNull() {
		err = errors.New("the topic has no link proxy")
	}
	if err != nil {
		return proto.Proxy{}, fmt.Errorf("getLinkProxy: %w", err)
	}
	return p, nil
}

// proxyResult reads a result that is a proxy.
func proxyResult(r *proto.Reply) (proto.Proxy, error) {
	d, err := proto.OpenEncapsulation(r.Encaps)
	if err != nil {
		return proto.Proxy{}, err
	}
	p := d.Proxy()
	return p, d.Finish()
}

func (s *link) fill(b *batch) (more bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || s.conn != b.conn || s.id != 0 {
		return false
	}
	limit := b.limit
	if s.remoteLimit > 0 {
		limit = min(limit, s.remoteLimit)
	}
	if s.resend {
		s.inFlight = s.receiver.DropExpired(s.inFlight)
	} else {
		s.takeNext(limit)
	}
	if len(s.inFlight) > 0 && s.origin != "" && s.misdirected(b.conn.address) {
		if !s.resend {
			s.returnFrom(0)
		}
		s.detach()
		s.schedule(nil)
		return false
	}
	if s.dropTooLarge(limit); len(s.inFlight) == 0 { // the limit may have changed since the first attempt
		s.resend = false
		return !s.receiver.Rest()
	}
	s.id, s.wrote, s.last = b.conn.addPending(s), false, b.conn.address
	n := len(b.buf)
	b.forward = b.forward[:0]
	for _, ev := range s.inFlight {
		b.forward = s.path.appendEvents(b.forward, ev)
	}
	b.buf = proto.AppendForward(b.buf, s.id, s.target, s.context(s.remote.Cluster), b.forward)
	if len(b.buf)-n > limit { // the cluster's id is optional, and must not lower the size limit of events
		b.buf = proto.AppendForward(b.buf[:n], s.id, s.target, s.context(""), b.forward)
	}
	b.addGrowth(n)
	b.entries = append(b.entries, entry{id: s.id, end: b.size})
	return false
}

// forwardOverhead is the size of a forward request without its target, context and events.
const forwardOverhead = proto.HeaderSize + 4 + len("forward") + 14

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
	return s.client.maxTail(forwardOverhead + target + len(s.context("")) + slack)
}

// takeNext moves the next events from the queue to inFlight.
func (s *link) takeNext(limit int) {
	clear(s.inFlight)
	s.inFlight = s.receiver.Take(s.inFlight[:0], forwardEvents, min(forwardBytes, limit/2))
	if len(s.inFlight) > 0 {
		s.keepOnePath()
		s.seq++
	}
}

// dropTooLarge drops the events of inFlight that would not fit in a message even alone.
func (s *link) dropTooLarge(limit int) {
	overhead := forwardOverhead + len(s.target) + len(s.context(""))
	s.inFlight = slices.DeleteFunc(s.inFlight, func(ev *delivery.Event) bool {
		e := ev.Parts()
		if proto.EventSize(&e)+overhead <= limit {
			return false
		}
		s.receiver.Drop(ev, delivery.TooLarge)
		return true
	})
}

// context returns the request context, by which another floe cluster detects duplicates. It is valid until the next call.
func (s *link) context(cluster string) proto.Context {
	if s.origin == "" {
		return nil
	}
	origin, seq := s.origin, s.seq
	if s.path.origin != "" {
		origin, seq = s.path.origin, s.path.seq
	}
	s.lastContext = appendDedupeContext(s.lastContext[:0], origin, seq, cluster)
	return s.lastContext
}

func (s *link) written([]entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.wrote = true
}

func (s *link) unwritten([]entry) {}

func (s *link) reply(r proto.Reply, b *delivery.Burst) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.ID != s.id {
		return
	}
	s.id, s.losses, s.preferred, s.disownedBy = 0, 0, "", address{}
	switch {
	case r.Status <= proto.StatusUserException:
		s.resend, s.missing = false, 0
		s.receiver.Done(len(s.inFlight))
	case r.Status <= proto.StatusOperationNotExist:
		s.handleNotExist(&r)
		return
	case s.receiver.Durable(): // the other side may lack space or a grant for a while
		s.requeue()
		s.receiver.Fail(delivery.Failure{Class: delivery.Unwilling, Err: r.Err()})
	default:
		s.resend = false
		s.receiver.Lose(len(s.inFlight), delivery.Refused)
		s.receiver.Fail(delivery.Failure{Class: delivery.Unwilling, Err: r.Err()})
	}
	if s.path.inherited && s.receiver.Waiting() == 0 { // later events must not wait for a connection to that home
		s.setPath(linkPath{})
	}
	if !s.receiver.Rest() {
		s.schedule(b)
	}
}

// handleNotExist handles a reply that says that the link object does not exist. Nothing was executed, so the events are
// requeued and the destination is resolved again.
func (s *link) handleNotExist(r *proto.Reply) {
	s.disownedBy = s.last
	s.requeue()
	s.detach()
	err := error(rejectedError{r.Err()})
	if r.Status == proto.StatusObjectNotExist && s.origin == "" {
		err = s.countMissing(r.Err())
	}
	s.receiver.Fail(delivery.Failure{Class: classOf(err), Err: err})
}

// requeue returns the in-flight events to the queue. For another floe cluster it keeps them instead, to resend them
// with the same sequence number. Durable events always return, where a stop or a hand-over finds them.
func (s *link) requeue() {
	s.id = 0
	if s.resend = s.origin != "" && !s.receiver.Durable(); !s.resend {
		s.receiver.Return(s.inFlight)
	}
}

func (s *link) lost(c *conn, cause error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conn != c {
		return
	}
	if errors.Is(cause, errReceiverDown) {
		s.disownedBy = c.address
	}
	s.conn = nil
	pending := s.id != 0
	doubtful := pending && s.wrote && !errors.Is(cause, errPeerClosed)
	switch {
	case s.closed:
		return
	case doubtful:
		s.handleUnknownOutcome(cause)
		return
	case pending:
		s.wrote = false
		s.requeue()
	}
	hasWork := s.resend || !s.receiver.Rest()
	if hasWork {
		s.reconnect(cause)
	}
}

// handleUnknownOutcome handles a connection that broke before the reply arrived. Another floe cluster detects
// duplicates, so the events are resent. An IceStorm does not, so they are counted as dropped unless they are durable.
func (s *link) handleUnknownOutcome(cause error) {
	s.id = 0
	if s.origin != "" || s.receiver.Durable() {
		s.requeue()
	} else {
		s.receiver.Lose(len(s.inFlight), delivery.Doubtful)
		s.receiver.LogDoubtful(len(s.inFlight), cause)
	}
	s.receiver.Fail(delivery.Failure{Class: delivery.Unreachable, Err: fmt.Errorf("%w: %w", ErrDoubtful, cause)})
}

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

// link forwards events to a topic on another server, in twoway requests. A receiver that offers to keep their order gets
// several at a time, as the connection's [line] permits. Any other gets one.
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

	// requests are those without an outcome, oldest first. All have the same path, and the first sent await a reply.
	requests []request
	sent     int
	wrote    bool              // whether any of them was written
	seq      uint64            // of the newest request
	last     address           // where a request was last sent
	spare    []*delivery.Event // memory for the next request
	spacing  *time.Timer       // see deferShort
	doubts   doubts
	busy     bool // whether the last request left more than another in the queue
	// probation is how many requests a target that was full must accept before it gets maxRequests at a time again.
	probation int
	// inBatches counts the messages whose write has not ended. They may refer to the memory of their events.
	inBatches int

	offered     bool  // whether the last successful reply had an offer
	pipelined   *conn // the connection of that reply, until a request fails
	serialBytes int   // what the line would carry in serialTrip, by the last request

	outage homeOutage // only resolve uses it
	// disownedBy is the node whose last reply was that it lacks the link object, or that was reported to be down.
	disownedBy address
	// preferred is the host and port of the node that the first request was sent to before a restart.
	preferred string
	// unregistered is when the locator first reported the topic as not registered, or zero.
	unregistered time.Time
	// missingSince is when the current series of ObjectNotExist replies began, or zero.
	missingSince time.Time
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

// goFirst lets a quiet link to another floe cluster go before the busy ones. The caller holds mu.
func (s *link) goFirst() {
	if s.conn != nil && s.origin != "" && !s.busy {
		s.conn.line.wake(s)
	}
}

// schedule arranges a call of fill. A link stays on a closing connection until lost has settled its requests.
func (s *link) schedule(b *delivery.Burst) {
	s.goFirst()
	if s.sent > 0 && s.conn != nil {
		s.conn.enqueue(s, b)
		return
	}
	s.sender.schedule(b)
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

// resolveIceStorm calls getLinkProxy on a topic of an IceStorm. If the topic's proxy is encrypted, so is the route, unless
// the target offers only plaintext for events.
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
	r, err := s.client.route(ctx, &p, 0, failFast)
	if alwaysEncrypted(&topic) && slices.ContainsFunc(r.addresses, address.secure) {
		r.addresses = slices.DeleteFunc(r.addresses, address.plain)
	}
	return r, err
}

// alwaysEncrypted reports whether p permits only ssl and wss connections.
func alwaysEncrypted(p *proto.Proxy) bool {
	if p.Secure {
		return true
	}
	addresses, err := Selection{}.usable(p)
	return err == nil && !slices.ContainsFunc(addresses, address.plain)
}

// classifyLookup wraps an error from getLinkProxy so that classOf can classify it.
func (s *link) classifyLookup(err error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	var answer *proto.NotExistError
	if errors.As(err, &answer) && answer.Status == proto.StatusObjectNotExist {
		return s.recordMissing(err)
	}
	s.missingSince = time.Time{}
	if errors.As(err, &answer) || errors.As(err, new(*proto.UnknownError)) {
		return rejectedError{err}
	}
	return err
}

// recordMissing records an ObjectNotExist reply. Such replies are final only once they have lasted for the discard
// interval, because a server that has restarted may not have its topics yet. The caller holds mu.
func (s *link) recordMissing(err error) error {
	if s.missingSince.IsZero() {
		s.missingSince = time.Now()
	} else if time.Since(s.missingSince) >= s.client.config.DiscardInterval {
		return fmt.Errorf("%w: %w", ErrGone, err)
	}
	return rejectedError{fmt.Errorf("its target is missing; create the topic there, or the link will be removed: %w", err)}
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

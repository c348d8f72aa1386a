package client

import (
	"time"

	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

// link forwards events to a topic on another server, in twoway requests. Another floe cluster offers to keep their order, and
// gets several at a time, as the connection's [line] permits. An IceStorm gets one.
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

	pipelined   *conn // the connection of the last offer, until a request fails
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
	// closedBy is the address that has closed the link's connection instead of replying; see preferOthers.
	closedBy address
	// connectFailed is set from the report of a failed or broken connection until the next request.
	connectFailed bool
	// onlyLoopback is set if the last lookup has found that the target publishes only loopback addresses for events.
	onlyLoopback bool
	// rechecking is set during a lookup that no event has caused. Such a lookup sets neither unregistered nor missingSince.
	rechecking bool

	lastContext proto.Context // its memory is reused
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

// Recheck ends the outage of a link without events, if its connection had failed and a new one succeeds. A connection
// proves nothing about a target that has refused events. A failure is not reported, so it never removes the link.
func (s *link) Recheck() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || s.connecting || !s.connectFailed {
		return
	}

	s.detach()
	s.rechecking = true
	s.connecting = s.client.start(s.recheck)
}

func (s *link) recheck() {
	_, _, err := s.find()

	s.mu.Lock()
	defer s.mu.Unlock()
	s.rechecking = false
	s.connecting = false
	if s.closed {
		return
	}

	if err == nil {
		s.missingSince = time.Time{}
		s.receiver.Done(0)
	}
	if s.hasMore() {
		s.schedule(nil)
	}
}

package client

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"floe/transport/delivery"
	"floe/transport/ice/internal/linkkey"
	"floe/transport/ice/proto"
)

// errNoOffer means that another floe cluster has replied without an offer. Such a reply does not prove that it has stored
// the events.
var errNoOffer = errors.New("the other cluster has a node older than v0.11.0, so events wait; upgrade all its nodes")

// attempt is one message of a link. It occupies its line until the reply arrives, even if the link has given it up.
type attempt struct {
	link *link
	conn *conn
	departure
}

func (a *attempt) reply(r proto.Reply, b *delivery.Burst) {
	peer, offered := peerUnknown, 0
	if r.Status == proto.StatusOK {
		peer, offered = peerSerial, linkkey.ParseOffer(r.Encaps)
	}
	if offered > 0 {
		peer = peerPipelined
	}
	othersMaySend := a.conn.line.answer(a.departure, peer, a.conn.client.windowLimit())
	a.link.handleReply(a, &r, offered, b)
	if othersMaySend && !b.Later(a.conn) {
		a.conn.signal()
	}
}

func (s *link) written(entries []entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.wrote = true
	s.inBatches -= len(entries)
}

func (s *link) unwritten(entries []entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inBatches -= len(entries)
}

// handleReply handles the reply to the oldest request. After a refusal, the receiver also refuses the requests that were
// sent behind it, so those are sent again and their replies are ignored.
func (s *link) handleReply(a *attempt, r *proto.Reply, offered int, b *delivery.Burst) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sent == 0 || s.requests[0].attempt != a {
		return
	}
	s.losses, s.preferred, s.disownedBy = 0, "", address{}
	if s.path.asks && s.settleDoubt(r, offered) {
		s.schedule(b)
		return
	}
	executed := r.Status <= proto.StatusUserException
	accepted := executed && (offered > 0 || s.origin == "")
	switch {
	case accepted:
		s.learnFrom(a, offered)
		s.missingSince = time.Time{}
		s.probation = max(0, s.probation-1)
		s.receiver.Done(s.popRequest())
	case executed: // the receiver takes every repetition for a duplicate, so nothing more arrives until it is upgraded
		s.requeue()
		s.receiver.Fail(delivery.Failure{Class: delivery.Unwilling, Err: errNoOffer})
	case r.Status <= proto.StatusOperationNotExist:
		s.handleNotExist(r)
		return
	default:
		s.handleRefusal(r)
	}
	s.leaveFinishedPath()
	if s.doubts.sentIn != nil && len(s.requests) == 0 && s.receiver.Waiting() == 0 {
		s.doubts.sentIn = nil // their events have expired or were handed over
	}
	if accepted && s.hasMore() { // after a refusal, the end of the backoff schedules it
		s.schedule(b)
	}
}

// learnFrom records what a successful request has shown about the receiver.
func (s *link) learnFrom(a *attempt, offered int) {
	trips := float64(serialTrip) / float64(max(time.Since(a.at), time.Microsecond))
	s.serialBytes = int(min(float64(a.bytes)*trips, maxWindow))
	if s.origin != "" {
		s.pipelined = a.conn
		s.remoteLimit = offered
	}
}

// popRequest removes the oldest request, and returns the number of its events.
func (s *link) popRequest() int {
	if s.inBatches >= s.sent { // the reply has overtaken the end of the write
		s.requests[0].keepEvents()
	}
	events := s.requests[0].events
	clear(events)
	s.spare = events[:0]
	s.requests = slices.Delete(s.requests, 0, 1)
	s.sent--
	return len(events)
}

func (s *link) handleRefusal(r *proto.Reply) {
	err := r.Err()
	switch {
	case r.Status == linkkey.StatusNotNow && s.origin != "":
		if refusal, ok := errors.AsType[*proto.UnknownError](err); ok {
			err = fmt.Errorf("%w: %s", delivery.ErrNotNow, refusal.Text)
		}
		s.probation = fullProbation
		s.requeue()
	case s.receiver.Durable(): // a sync may have failed, so the events must not count as duplicates
		s.rewind()
		s.returnFrom(0)
	case r.Status == proto.StatusUnknownException && s.origin != "": // a denial; a bad event gets UnknownLocalException
		s.requeue()
	default:
		events := s.popRequest()
		s.receiver.Lose(events, delivery.Refused)
		s.receiver.ReportRefusal(events, err)
		s.rewind()
	}
	s.receiver.Fail(delivery.Failure{Class: delivery.Unwilling, Err: err})
}

// handleNotExist handles a reply that says that the link object does not exist. Nothing was executed, so the events are
// requeued and the destination is resolved again.
func (s *link) handleNotExist(r *proto.Reply) {
	s.disownedBy = s.last
	s.requeue()
	s.detach()
	err := error(rejectedError{r.Err()})
	if r.Status == proto.StatusObjectNotExist && s.origin == "" {
		err = s.recordMissing(r.Err())
	}
	s.receiver.Fail(delivery.Failure{Class: classOf(err), Err: s.blameLoopback(err)})
}

// rewind gives up the messages in flight. The next request is sent alone.
func (s *link) rewind() {
	s.requests = slices.DeleteFunc(s.requests, func(r request) bool { return len(r.events) == 0 })
	for i := range s.requests {
		s.requests[i].attempt = nil
		s.requests[i].keepEvents() // another connection may deliver them while this one still writes
	}
	s.sent = 0
	s.pipelined = nil
}

// requeue has the unanswered events sent again. For another floe cluster they keep their requests and numbers.
func (s *link) requeue() {
	s.rewind()
	if s.origin == "" {
		s.returnFrom(0)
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
	if errors.Is(cause, errPeerClosed) && c.hasPending() {
		s.closedBy = c.address
	}
	s.conn, s.pipelined = nil, nil
	s.receiver.RestartValues() // the target may have restarted
	pending := s.sent > 0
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
	if s.hasMore() {
		s.reconnect(cause)
	}
}

// handleUnknownOutcome handles a connection that broke before the replies arrived. Another floe cluster detects
// duplicates, so the events are resent. An IceStorm does not, so they are counted as dropped unless they are durable or values.
func (s *link) handleUnknownOutcome(cause error) {
	if s.origin != "" || s.receiver.Durable() || s.receiver.CarriesValues() {
		s.requeue()
	} else {
		events := s.popRequest()
		s.receiver.Lose(events, delivery.Doubtful)
		s.receiver.LogDoubtful(events, cause)
		reportDropped(s.receiver, events, cause)
	}
	s.failConnection(delivery.Unreachable, fmt.Errorf("%w: %w", ErrDoubtful, cause))
}

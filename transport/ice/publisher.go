package ice

import (
	"context"

	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
	"floe/transport/ice/server"
)

// publisher receives a topic's events. Every operation is treated as an event, even ice_ping.
type publisher struct {
	service *Service
	topic   Topic
	name    string
}

// Inline returns true, because publishing never blocks.
func (p *publisher) Inline(*server.Request) bool { return true }

// Alive is false once the topic is destroyed.
func (p *publisher) Alive() bool { return p.topic.Alive() }

// Dispatch publishes the request as an event.
func (p *publisher) Dispatch(ctx context.Context, r *server.Request, dst []byte) []byte {
	if refused := refuseEvent(r, dst); refused != nil {
		return refused
	}
	ev := delivery.BorrowEvent(&r.Request)
	keepUnlessOurs(p.topic, ev)
	if r.Oneway() {
		ev.MarkOneway()
	}
	p.topic.Publish(ev, burst(r))
	ev.Release()
	return p.service.appendAccepted(ctx, dst, r)
}

// keepUnlessOurs prevents the reuse of a borrowed event, which other implementations of Topic may retain.
func keepUnlessOurs(t Topic, ev *delivery.Event) {
	if _, ours := t.(*delivery.Topic); !ours {
		ev.Keep()
	}
}

// privatePublisher receives events for a single subscriber. They are not forwarded over links.
type privatePublisher struct {
	service    *Service
	topic      Topic
	name       string
	subscriber topics.Identity
}

// Inline returns true, because publishing never blocks.
func (p *privatePublisher) Inline(*server.Request) bool { return true }

// Dispatch hands the request to the subscriber as an event.
func (p *privatePublisher) Dispatch(ctx context.Context, r *server.Request, dst []byte) []byte {
	if refused := refuseEvent(r, dst); refused != nil {
		return refused
	}
	ev, err := delivery.NewEvent(r.Tail)
	if err != nil {
		return server.AppendError(dst, r, badEvent(err))
	}
	if r.Oneway() {
		ev.MarkOneway()
	}
	if !p.topic.PublishTo(p.subscriber, ev, burst(r)) {
		return proto.AppendNotExist(dst, proto.StatusObjectNotExist, &r.Request)
	}
	return p.service.appendAccepted(ctx, dst, r)
}

// burst returns the connection's Burst, which coalesces the sends for events from one read. It may be nil.
func burst(r *server.Request) *delivery.Burst {
	b, _ := r.Session().(*delivery.Burst)
	return b
}

// refuseEvent appends an error reply if r is not a valid event, and otherwise returns nil.
func refuseEvent(r *server.Request, dst []byte) []byte {
	switch {
	case r.Facet != "":
		return proto.AppendNotExist(dst, proto.StatusFacetNotExist, &r.Request)
	case r.Tail == nil:
		return server.AppendError(dst, r, badEvent(proto.ErrEncapsulation))
	}
	return nil
}

func badEvent(err error) error {
	return &proto.UnknownError{Status: proto.StatusUnknownLocalException, Text: err.Error()}
}

var _ server.Confirmer = (*delivery.Burst)(nil)

// checkAccepted returns the refusal of a durable topic, or else makes the reply wait for the sync.
func checkAccepted(r *server.Request) error {
	provisional, err := burst(r).Accepted(!r.Oneway())
	if provisional {
		r.Provisional()
	}
	return err
}

// appendAccepted appends the reply to an accepted event. As in IceStorm, an unsupported encoding gets an error reply
// even though the event is delivered.
func (svc *Service) appendAccepted(ctx context.Context, dst []byte, r *server.Request) []byte {
	if err := checkAccepted(r); err != nil {
		svc.redirectPublisher(ctx, r, err)
		return server.AppendError(dst, r, err)
	}
	if r.Oneway() {
		return dst
	}
	encoding := r.Encoding()
	if encoding != proto.Encoding10 && encoding != proto.Encoding11 {
		return server.AppendError(dst, r, &proto.UnsupportedEncodingError{Version: encoding})
	}
	return proto.AppendEmptyReply(dst, r.ID, encoding)
}

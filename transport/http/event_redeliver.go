package http

import (
	"cmp"
	"context"
	"errors"

	"floe/fsm"
	"floe/topics"
	"floe/topics/access"
	"floe/transport/delivery"
	"floe/transport/http/api"
	"floe/transport/http/internal/setaside"
	"floe/transport/ice/proto"
)

// sendToOne delivers an event that names a subscriber or link.
func (s *eventService) sendToOne(ctx context.Context, event api.Publish) error {
	if _, err := recipientOf(event); err != nil {
		return err
	}
	if err := checkManages(ctx, event.Topic); err != nil { // the caller chooses the id, and bypasses a link's cost
		return err
	}
	return s.deliverToOne(ctx, event)
}

// deliverToOne is sendToOne for a caller that is already authorized.
func (s *eventService) deliverToOne(ctx context.Context, event api.Publish) error {
	to, err := recipientOf(event)
	if err != nil {
		return err
	}
	err = s.redeliver(ctx, to, event)
	if errors.Is(err, delivery.ErrReceiverGone) {
		return setaside.NoReceiver(event, to)
	}
	return err
}

func recipientOf(event api.Publish) (delivery.Recipient, error) {
	if both := event.Subscriber != nil && event.Link != nil; both || event.Subject != "" {
		return delivery.Recipient{}, errorf(api.BadRequest, `"subscriber", "link" and "subject" are mutually exclusive`)
	}
	id, err := proto.ParseIdentity(*cmp.Or(event.Subscriber, event.Link))
	if err != nil {
		return delivery.Recipient{}, errorf(api.BadRequest, "%v", err)
	}
	return delivery.Recipient{Identity: topics.Identity(id), Link: event.Link != nil}, nil
}

// checkManages returns an error unless the caller has the role and the grant to manage a topic.
func checkManages(ctx context.Context, topic string) error {
	info := infoIn(ctx)
	if err := info.control.checkRole(info.passed.Load(), fsm.RoleOperate); err != nil {
		return err
	}
	return permissionsIn(ctx).Check(access.Manage, topic)
}

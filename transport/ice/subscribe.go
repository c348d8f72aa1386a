package ice

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"floe/fsm"
	"floe/topics"
	"floe/transport/ice/proto"
	"floe/transport/ice/server"
	"floe/transport/internal/auth"
)

// subscribe implements subscribeAndGetPublisher.
func (t *topic) subscribe(ctx context.Context, c *server.Call) error {
	qos := c.In.StringDict()
	subscriber, err := oneProxy(c)
	if err != nil {
		return err
	}
	if subscriber.IsNull() {
		return proto.InvalidSubscriber("subscriber is a null proxy")
	}
	id := topics.Identity(subscriber.Identity)
	badQoS := checkQoS(qos, subscriber.Mode, t.face.config.StrictQoS)
	if badQoS != nil && t.view.Graph.FindSubscription(t.Name, id) == nil { // AlreadySubscribed takes precedence
		return badQoS
	}
	sub := topics.Subscription{Identity: id, Proxy: marshal(&subscriber), QoS: settings(qos)}
	var op fsm.Subscribe
	_, err = t.face.changeAs(ctx, c.Request, func(client *auth.Decision) fsm.Op {
		op = fsm.Subscribe{Topic: t.Name, Subscription: ownedBy(t.view, client, sub)}
		return op
	})
	if errors.Is(err, topics.ErrSubscribed) && canReply(subscriber.Mode) && badQoS == nil {
		err = t.takeOver(ctx, c.Request, sub, err)
	}
	if errors.Is(err, topics.ErrSubscribed) {
		err = cmp.Or(t.face.renew(ctx, c.Request, op), err)
	}
	if err != nil {
		return wireError(c.Request, err)
	}
	return returnProxy(c, t.face.privateProxy(t.face.group.View(), t.Name, id))
}

func canReply(mode proto.ProxyMode) bool {
	return mode != proto.Datagram && mode != proto.BatchDatagram
}

// takeOver gives a durable subscription to a restarted subscriber. It returns refusal if the present one is alive.
func (t *topic) takeOver(ctx context.Context, r *server.Request, sub topics.Subscription, refusal error) error {
	f := t.face
	v := f.group.View()
	old := v.Graph.FindSubscription(t.Name, sub.Identity)
	possible := old != nil && f.config.Failing != nil && v.Version >= fsm.Version7 && v.PolicyOf(t.Name).Durable
	if !possible || !f.config.Failing(ctx, t.ID, old, bytes.Equal(old.Proxy, sub.Proxy)) {
		return refusal
	}
	sub.Serial, sub.TakenOver = old.Serial, old.TakenOver
	_, err := f.changeAs(ctx, r, func(client *auth.Decision) fsm.Op {
		return fsm.TakeOver{Topic: t.Name, Subscription: ownedBy(v, client, sub)}
	})
	return err
}

func settings(qos map[string]string) []topics.Setting {
	var out []topics.Setting
	for k, v := range qos {
		out = append(out, topics.Setting{Key: k, Value: v})
	}
	return out
}

// checkQoS rejects the same settings as IceStorm, with the same texts (Subscriber::create in
// IceStorm/Subscriber.cpp). Unless strict is set, a retryCount that is not a number counts as 0.
func checkQoS(qos map[string]string, mode proto.ProxyMode, strict bool) error {
	if v, ok := qos["retryCount"]; ok && strict {
		if _, err := parseInt32(v); err != nil {
			return proto.BadQoS("invalid retry count (numeric value required): " + v)
		}
	}
	reliability := qos["reliability"]
	if reliability != "" && reliability != "ordered" {
		return proto.BadQoS("invalid reliability: " + reliability)
	}
	if err := checkLocatorCache(qos, strict); err != nil {
		return err
	}
	if v, ok := qos["connectionCached"]; ok {
		if _, err := parseInt32(v); err != nil {
			return proto.BadQoS("invalid connection cached setting (numeric value required): " + v)
		}
	}
	if reliability == "ordered" && mode != proto.Twoway {
		return proto.BadQoS("ordered reliability requires a twoway proxy")
	}
	return nil
}

func checkLocatorCache(qos map[string]string, anyNegative bool) error {
	v, ok := qos["locatorCacheTimeout"]
	if !ok {
		return nil
	}
	n, err := parseInt32(v)
	if err != nil {
		return proto.BadQoS("invalid locator cache timeout (numeric value required): " + v)
	}
	if n < -1 && !anyNegative {
		return fmt.Errorf("locatorCacheTimeout %d: must be -1 or more", n)
	}
	return nil
}

func parseInt32(s string) (int64, error) {
	return strconv.ParseInt(strings.TrimSpace(s), 10, 32)
}

// unsubscribe succeeds even if there is no such subscriber. For a null proxy, IceStorm throws InvalidSubscriber (see
// the capture unsubscribe-null). The operation does not declare it, so clients report an unknown user exception.
func (t *topic) unsubscribe(ctx context.Context, c *server.Call) error {
	subscriber, err := oneProxy(c)
	if err != nil {
		return err
	}
	if subscriber.IsNull() {
		return proto.InvalidSubscriber("subscriber is a null proxy")
	}
	op := fsm.Unsubscribe{Topic: t.Name, Identity: topics.Identity(subscriber.Identity)}
	_, err = t.face.propose(ctx, c.Request, op)
	return err
}

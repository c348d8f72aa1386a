package ice

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"floe/fsm"
	"floe/topics"
	"floe/transport/ice/proto"
	"floe/transport/ice/server"
	"floe/transport/internal/auth"
	"floe/transport/internal/proxies"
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
	if err := t.service.allowSubscriber(c.Request, subscriber.Identity); err != nil {
		return err
	}
	id := topics.Identity(subscriber.Identity)
	badQoS := checkQoS(qos, subscriber.Mode, t.service.config.StrictQoS)
	if badQoS != nil && t.view.Graph.FindSubscription(t.Name, id) == nil { // AlreadySubscribed takes precedence
		return badQoS
	}
	sub := topics.Subscription{Identity: id, Proxy: marshal(&subscriber), QoS: settings(qos)}
	var op fsm.Subscribe
	propose := func(old *topics.Subscription) error {
		takesOver := old != nil && badQoS == nil && t.mayTakeOver(ctx, old, subscriber)
		_, err := t.service.changeAs(ctx, c.Request, func(client *auth.Decision) fsm.Op {
			op = fsm.Subscribe{Topic: t.Name, Subscription: ownedBy(t.view, client, sub)}
			if !takesOver {
				return op
			}
			op.Subscription.Serial, op.Subscription.TakenOver = old.Serial, old.TakenOver
			return fsm.TakeOver(op)
		})
		return err
	}
	known := t.view.Graph.FindSubscription(t.Name, id)
	err = propose(known)
	for errors.Is(err, topics.ErrSubscribed) { // the replica may have lagged, or another call came first
		v := t.service.cluster.View()
		current := v.Graph.FindSubscription(t.Name, id)
		if reflect.DeepEqual(current, known) || !v.PolicyOf(t.Name).Durable {
			break
		}
		known = current
		err = propose(known)
	}
	if errors.Is(err, topics.ErrSubscribed) {
		// After AlreadySubscribed, a client would wait for events.
		if s := t.service.cluster.View().Graph.FindSubscription(t.Name, id); s != nil && s.Group != "" {
			return proto.InvalidSubscriber("group/" + s.Group + " is a queue group of this topic; use another identity")
		}
		renewal := t.service.renew(ctx, c.Request, op)
		if renewal == nil {
			t.service.repeatValues(t.Name, id)
		}
		err = cmp.Or(renewal, err)
	}
	if err != nil {
		return wireError(c.Request, err)
	}
	return returnProxy(c, t.service.privateProxy(t.service.cluster.View(), t.Name, id))
}

func canReply(mode proto.ProxyMode) bool {
	return mode != proto.Datagram && mode != proto.BatchDatagram
}

// mayTakeOver reports whether a subscriber with that proxy may take over a subscription.
func (t *topic) mayTakeOver(ctx context.Context, s *topics.Subscription, proxy proto.Proxy) bool {
	failing, encoded, replies := t.service.config.Failing, marshal(&proxy), canReply(proxy.Mode)
	sameProxy := bytes.Equal(s.Proxy, encoded) || replies && proxies.SameObject(s.Proxy, encoded)
	possible := failing != nil && s.Group == ""
	keepsDurability := sameProxy || replies
	return possible && keepsDurability && failing(ctx, t.ID, s, sameProxy)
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
	_, err = t.service.propose(ctx, c.Request, op)
	return err
}

package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"floe/transport/ice/proto"
	"floe/transport/internal/icelink"
)

// locateTopic wraps resolveIceStorm. It passes on ErrNotRegistered only after that has lasted for the send timeout,
// because a locator also returns it for a server that is restarting.
func (s *link) locateTopic(ctx context.Context) (route, error) {
	r, err := s.resolveIceStorm(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.onlyLoopback = r.onlyLoopback
	if !errors.Is(err, ErrNotRegistered) {
		s.unregistered = time.Time{}
		return r, err
	}
	if s.rechecking {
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

	closedBy := s.takeClosedBy()
	direct, fromLocator, err := s.client.linkTarget(ctx, &topic)
	if err != nil {
		return route{}, s.classifyLookup(fmt.Errorf("getLinkProxy: %w", err))
	}
	p, err := s.client.LinkProxy(ctx, direct)
	if err != nil {
		return route{}, s.classifyLookup(err)
	}

	var addresses []address
	if fromLocator { // a server that has moved registers its adapters one by one, so the cache must not stand in
		addresses, err = s.client.locator.addresses(ctx, &p, 0, failFast)
	} else {
		addresses, _, err = s.client.locator.currentAddresses(ctx, &p)
	}
	if err != nil {
		return route{}, err
	}
	if alwaysEncrypted(&topic) && slices.ContainsFunc(addresses, address.secure) {
		addresses = slices.DeleteFunc(addresses, address.plain)
	}
	addresses = s.client.withoutOwn(ctx, addresses)
	return route{
		target:       proto.AppendTarget(nil, p.Identity, p.Facet),
		addresses:    s.client.preferOthers(addresses, closedBy),
		onlyLoopback: publishesOnlyLoopback(direct, addresses),
	}, nil
}

// blameLoopback marks the failure of a link whose events go to this host, although its target may be on another. The caller
// holds mu.
func (s *link) blameLoopback(err error) error {
	if !s.onlyLoopback {
		return err
	}
	return fmt.Errorf("%w: %w", icelink.ErrOnlyLoopback, err)
}

// LinkTarget returns the proxy of a topic with the endpoints at which a link would call it now.
func (c *Client) LinkTarget(ctx context.Context, topic *proto.Proxy) (*proto.Proxy, error) {
	direct, _, err := c.linkTarget(ctx, topic)
	return direct, err
}

func (c *Client) linkTarget(ctx context.Context, topic *proto.Proxy) (direct *proto.Proxy, fromLocator bool, err error) {
	twoway := *topic
	twoway.Mode = proto.Twoway
	addresses, fromLocator, err := c.locator.currentAddresses(ctx, &twoway)
	if err != nil {
		return nil, false, err
	}

	var endpoints []proto.Endpoint
	for _, a := range c.withoutOwn(ctx, addresses) {
		endpoints = append(endpoints, a.endpoint())
	}
	return withEndpoints(&twoway, endpoints), fromLocator, nil
}

// takeClosedBy returns closedBy for one attempt to connect. A server that stops closes its connections too, and its other
// endpoints may lead to another server.
func (s *link) takeClosedBy() address {
	s.mu.Lock()
	defer s.mu.Unlock()
	closedBy := s.closedBy
	s.closedBy = address{}
	return closedBy
}

// preferOthers moves the server that has closed a link's connection to the end, with all endpoints on its host. A floe
// node closes a connection to send a link away from a bad disk.
func (c *Client) preferOthers(addresses []address, closedBy address) []address {
	addresses = moveToEnd(addresses, closedBy)
	addresses = moveAllToEnd(addresses, func(a address) bool { return a.host == closedBy.host })
	if c.config.Selection.PreferSecure {
		addresses = moveAllToEnd(addresses, address.plain)
	}
	return addresses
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
	if s.rechecking {
		return err
	}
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

package client

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"floe/transport/ice/proto"
	"floe/transport/internal/icelink"
)

// Discovery is a locator inside the process, as Ice's discovery plug-ins provide.
type Discovery interface {
	// Serves reports whether calls to p are for the plug-in.
	Serves(p *proto.Proxy) bool
	// Invoke executes a call, given in the form of [proto.Request.Tail]. forward sends the call to another object.
	Invoke(ctx context.Context, tail []byte, forward func(*proto.Proxy) (proto.Reply, error)) (proto.Reply, error)
	Close()
}

func (c *Client) discovers(p *proto.Proxy) bool {
	return c.config.Discovery != nil && c.config.Discovery.Serves(p)
}

func (c *Client) hasLocator() bool {
	return len(c.config.Locator.Endpoints) > 0 || c.discovers(&c.config.Locator)
}

// locator resolves proxies without endpoints through an Ice locator, such as IceGrid's, and caches the results.
type locator struct {
	client  *Client
	queries singleflight.Group // by locatorKey

	mu    sync.Mutex
	cache map[string]located
}

type located struct {
	endpoints []proto.Endpoint
	at        time.Time
}

// maxLocated limits the cache, which is cleared when it is full.
const maxLocated = 10_000

// While a link waits for a query, it pings the locator; see fallsSilent.
const (
	locatorPingInterval = 500 * time.Millisecond
	locatorPingTimeout  = 2 * time.Second
)

// errInactive means that the locator knows the server, and that it does not run.
var errInactive = fmt.Errorf("%w: %w", ErrNoEndpoint, icelink.ErrInactive)

func newLocator(c *Client) *locator {
	return &locator{client: c, cache: make(map[string]located)}
}

// addresses returns the addresses of p in the order in which to try them. A cached result is used for ttl, or
// indefinitely if ttl is negative, but only while one of its endpoints is reachable.
func (l *locator) addresses(ctx context.Context, p *proto.Proxy, ttl time.Duration, wait waitPolicy) ([]address, error) {
	if len(p.Endpoints) > 0 {
		return l.client.config.Selection.usable(p)
	}
	if endpoints := l.cachedIfReachable(ctx, p, ttl); endpoints != nil {
		return l.client.config.Selection.usable(withEndpoints(p, endpoints))
	}
	endpoints, err := l.query(ctx, p, wait)
	return l.accept(p, endpoints, err)
}

// currentAddresses is like addresses, but queries the locator first, because another server may have taken the cached
// endpoints. While those are reachable, they stand in for a locator that is down or has lost its database.
// fromLocator reports whether the locator has just named the addresses.
func (l *locator) currentAddresses(ctx context.Context, p *proto.Proxy) (list []address, fromLocator bool, err error) {
	if len(p.Endpoints) > 0 {
		list, err = l.client.config.Selection.usable(p)
		return list, false, err
	}

	queryCtx, endQuery := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		if l.fallsSilent(queryCtx) && l.cachedIfReachable(queryCtx, p, -1) != nil {
			endQuery()
		}
	})
	endpoints, err := l.query(queryCtx, p, failFast)
	endQuery()
	watching.Wait()

	if err != nil && !errors.Is(err, errInactive) && ctx.Err() == nil {
		if cached := l.cachedIfReachable(ctx, p, -1); cached != nil {
			list, err = l.client.config.Selection.usable(withEndpoints(p, cached))
			return list, false, err
		}
	}
	list, err = l.accept(p, endpoints, err)
	return list, err == nil, err
}

// fallsSilent pings the locator until ctx is done, and reports whether a ping got no reply. A slow query alone does not
// show that the locator is down: IceGrid replies only after it has activated the server.
func (l *locator) fallsSilent(ctx context.Context) bool {
	for {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(locatorPingInterval):
		}

		limit, cancel := context.WithTimeout(ctx, locatorPingTimeout)
		_, err := l.client.Call(limit, &l.client.config.Locator, "ice_ping", proto.ModeNonmutating, nil, nil)
		cancel()
		if err != nil {
			return ctx.Err() == nil
		}
	}
}

// accept returns the addresses from a query's result. Any response replaces the cache entry, even one without endpoints.
func (l *locator) accept(p *proto.Proxy, endpoints []proto.Endpoint, err error) ([]address, error) {
	if errors.Is(err, errInactive) || errors.Is(err, ErrNotRegistered) {
		l.forget(locatorKey(p))
	}
	if err != nil {
		return nil, fmt.Errorf("locate %s: %w", p.String(), err)
	}

	l.store(locatorKey(p), endpoints)
	return l.client.config.Selection.usable(withEndpoints(p, endpoints))
}

func locatorKey(p *proto.Proxy) string {
	if p.AdapterID != "" {
		return p.AdapterID
	}
	return "\x00" + p.Identity.String()
}

// isWellKnown reports whether p has only an identity. Such an object can move while its server stays where it is.
func isWellKnown(p *proto.Proxy) bool { return len(p.Endpoints) == 0 && p.AdapterID == "" }

func withEndpoints(p *proto.Proxy, endpoints []proto.Endpoint) *proto.Proxy {
	direct := *p
	direct.Endpoints = endpoints
	return &direct
}

func (l *locator) cached(key string, ttl time.Duration) ([]proto.Endpoint, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	k, found := l.cache[key]
	if !found || ttl >= 0 && time.Since(k.at) >= ttl {
		return nil, false
	}
	return k.endpoints, true
}

func (l *locator) store(key string, endpoints []proto.Endpoint) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.cache) >= maxLocated {
		clear(l.cache)
	}
	l.cache[key] = located{endpoints: endpoints, at: time.Now()}
}

func (l *locator) forget(key string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.cache, key)
}

// cachedIfReachable returns the cached endpoints of p if one of them accepts a connection, and otherwise nil. The
// connection stays open for the caller.
func (l *locator) cachedIfReachable(ctx context.Context, p *proto.Proxy, ttl time.Duration) []proto.Endpoint {
	endpoints, found := l.cached(locatorKey(p), ttl)
	if !found {
		return nil
	}

	list, err := l.client.config.Selection.usable(withEndpoints(p, endpoints))
	if err != nil {
		return nil
	}
	if _, err := l.client.reach(ctx, list, failFast); err != nil {
		return nil
	}
	return endpoints
}

// errAbandoned ends a shared query whose first caller has given up.
var errAbandoned = errors.New("the query was abandoned")

// query resolves p at the locator. Concurrent callers share one query, because all links to a server reconnect at once.
// A subscriber has its own: another caller's timeout must not remove it.
func (l *locator) query(ctx context.Context, p *proto.Proxy, wait waitPolicy) ([]proto.Endpoint, error) {
	if wait == keepWaiting {
		return l.resolve(ctx, *p, wait)
	}

	target := *p
	resolve := func() (any, error) {
		endpoints, err := l.resolve(ctx, target, wait)
		if err != nil && ctx.Err() != nil {
			return endpoints, errAbandoned
		}
		return endpoints, err
	}
	for ctx.Err() == nil {
		select {
		case r := <-l.queries.DoChan(locatorKey(p), resolve):
			if !errors.Is(r.Err, errAbandoned) {
				return r.Val.([]proto.Endpoint), r.Err
			}
		case <-ctx.Done():
		}
	}
	return nil, fmt.Errorf("query the locator: no answer: %w", context.Cause(ctx))
}

// resolve asks the locator for the endpoints of p. An object may resolve to an adapter id, which takes a second lookup.
func (l *locator) resolve(ctx context.Context, p proto.Proxy, wait waitPolicy) ([]proto.Endpoint, error) {
	if !l.client.hasLocator() {
		if l.client.config.LacksPlugin {
			return nil, unsupportedError{errNoLocator}
		}
		return nil, errNoLocator
	}
	found := p
	for step := 0; step < 2 && !found.IsNull() && len(found.Endpoints) == 0; step++ { // null means inactive
		operation, params := "findObjectById", identityParams(found.Identity)
		if found.AdapterID != "" {
			operation, params = "findAdapterById", stringParams(found.AdapterID)
		}
		next, err := l.find(ctx, operation, params, wait)
		if err != nil {
			return nil, err
		}
		found = next
	}
	if len(found.Endpoints) == 0 {
		return nil, errInactive
	}
	return found.Endpoints, nil
}

func (l *locator) find(ctx context.Context, operation string, params []byte, wait waitPolicy) (proto.Proxy, error) {
	r, err := l.client.invoke(ctx, &l.client.config.Locator,
		proto.AppendTail(nil, operation, proto.ModeIdempotent, nil, params), wait)
	if err == nil {
		err = r.Err()
	}
	if errors.As(err, new(*proto.UserException)) {
		return proto.Proxy{}, fmt.Errorf("%w: %w", ErrNotRegistered, err)
	}
	if err != nil && wait == keepWaiting {
		// The locator's failure is no proof that the subscriber is gone. A ping keeps the plain error, because its callers
		// would read this class as a sign that the subscriber is present.
		return proto.Proxy{}, unsupportedError{fmt.Errorf("%w: %w", icelink.ErrLocatorFailed, err)}
	}
	if err != nil {
		return proto.Proxy{}, fmt.Errorf("query the locator: %w", err)
	}
	return proxyResult(&r)
}

func identityParams(id proto.Identity) []byte {
	b, start := proto.BeginEncapsulation(nil, proto.Encoding11)
	return proto.EndEncapsulation(proto.AppendIdentity(b, id), start)
}

func stringParams(s string) []byte {
	b, start := proto.BeginEncapsulation(nil, proto.Encoding11)
	return proto.EndEncapsulation(proto.AppendString(b, s), start)
}

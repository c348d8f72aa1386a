package native

import (
	"maps"
	"slices"
	"strings"

	"floe/topics/access"
)

// guard applies a grant to a [Client]. A client that never had a grant has none. inbox.go has the rules for replies.
type guard struct {
	permissions *access.Permissions // nil after the limits were lifted
	// private starts the private form of the principal's reply subjects.
	private []byte
	signer  *signer
}

// receives reports whether the grant lets the client receive messages on a subject.
func (g *guard) receives(name []byte) bool {
	if g.permissions != nil && isInbox(name) {
		return g.listsInbox(name)
	}
	return g.permissions.AllowsSubject(access.Subscribe, name)
}

// maySubscribe reports whether a subscription could receive anything.
func (g *guard) maySubscribe(pattern string) bool {
	return g == nil || g.needsPrivateRoute(pattern) || len(g.permissions.Narrow(access.Subscribe, pattern)) > 0
}

// MaySubscribe reports whether the client's grant lets a subscription receive anything.
func (c *Client) MaySubscribe(pattern string) bool { return c.guard.Load().maySubscribe(pattern) }

// Limit applies a grant to the client and its subscriptions; nil lifts the limits. It returns the patterns of the
// subscriptions that can no longer receive anything, each followed by a space and its queue group if it has one. They
// stay, and resume if a later grant permits them.
func (c *Client) Limit(p *access.Permissions) (silenced []string) {
	old := c.guard.Load()
	silenced = c.limit(p)
	if old != nil && old.permissions != nil && old.permissions != p {
		c.giveNewlyPermitted(old)
	}
	return silenced
}

// giveNewlyPermitted has the subscriptions read the values that a former guard has withheld.
func (c *Client) giveNewlyPermitted(former *guard) {
	c.native.mu.Lock()
	subs := slices.Collect(maps.Values(c.subs))
	c.native.mu.Unlock()

	for _, s := range subs {
		s.giveFirstTurns(former)
	}
}

func (c *Client) limit(p *access.Permissions) (silenced []string) {
	n := c.native
	n.mu.Lock()
	defer n.mu.Unlock()
	old, next := c.guard.Load(), &guard{permissions: p, signer: n.signer}
	switch {
	case old == nil && p == nil, old != nil && old.permissions == p:
		return nil
	case p == nil:
		next.private = old.private // replies may be in flight
	default:
		next.private = privatePrefixOf(p.Grant().Who)
	}
	c.guard.Store(next)
	for _, s := range c.subs {
		if old.maySubscribe(s.Pattern) && !next.maySubscribe(s.Pattern) {
			silenced = append(silenced, strings.TrimSuffix(s.Pattern+" "+s.group, " "))
		}
		c.count(s, -1)
		c.register(s)
	}
	n.notifyChanged()
	return silenced
}

// routesOf returns the index entries that lead to a subscription, reusing those that it has, and sets s.parts. Under a
// grant, other nodes learn only the permitted parts of a pattern. A queue group member has an entry for each, so that no
// node picks it for a message that it may not receive. Any other subscription keeps one, because parts can overlap.
func (c *Client) routesOf(s *subscription) (routes []*subscription) {
	g := c.guard.Load()
	if g == nil {
		return []*subscription{s}
	}
	add := func(subjects string, private bool) {
		if i := slices.IndexFunc(s.routes, func(r *subscription) bool { return r.Pattern == subjects }); i >= 0 {
			routes = append(routes, s.routes[i])
			return
		}
		route := newSubscription(pattern{subjects, s.group})
		route.client, route.parent, route.private = c, s, private
		routes = append(routes, route)
	}
	switch parts := g.permissions.Narrow(access.Subscribe, s.Pattern); {
	case s.group != "":
		for _, part := range parts {
			add(part, false)
		}
	case len(parts) > 0:
		routes, s.parts = append(routes, s), parts
	}
	// A wider grant leaves the private route in place, for the replies in flight.
	stays := s.hasPrivateRoute() && len(routes) > 0
	if follower := c.toldOfLosses; !follower && (stays || g.needsPrivateRoute(s.Pattern)) {
		add(string(g.private)+s.Pattern, true)
	}
	return routes
}

func (s *subscription) hasPrivateRoute() bool {
	return len(s.routes) > 0 && s.routes[len(s.routes)-1].private
}

// announced yields the patterns under which other nodes know an index entry. Native.mu must be held.
func (s *subscription) announced(yield func(pattern) bool) {
	if s.isReader() && !yield(pattern{s.Pattern, s.group}.readers()) { // a member has no parts
		return
	}
	if s.parts == nil {
		yield(pattern{s.Pattern, s.group})
	}
	for _, part := range s.parts {
		if !yield(pattern{part, s.group}) {
			return
		}
	}
}

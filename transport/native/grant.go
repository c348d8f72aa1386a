package native

import (
	"bytes"
	"hash/maphash"
	"slices"
	"strings"
	"sync"

	"floe/topics/access"
	"floe/topics/subject"
)

// guard applies a grant to a [Client]. A client without a grant has none. DESIGN.md explains the rules for inboxes.
type guard struct {
	permissions *access.Permissions
	// These outlive a change of the grant.
	asked    *recent // the reply subjects of the client's requests
	received *recent // the reply subjects of the requests that it received
	inboxes  *recent // the inboxes in which it has asked for replies
	parents  *recent // the reply subjects without their last token, for which no other subscriber was found
}

// inboxPrefix starts the subjects on which NATS clients expect replies.
const inboxPrefix = "_INBOX."

func isInbox(name []byte) bool { return bytes.HasPrefix(name, []byte(inboxPrefix)) }

// inboxOf returns the token that identifies the inbox of a subject or pattern, or "" if it is not within one inbox.
func inboxOf(pattern string) string {
	rest, ok := strings.CutPrefix(pattern, inboxPrefix)
	if token, _, _ := strings.Cut(rest, "."); ok && token != "*" && token != ">" {
		return token
	}
	return ""
}

// receives reports whether the client may receive messages on a subject.
func (g *guard) receives(name []byte) bool {
	if isInbox(name) {
		return !g.permissions.None() && g.asked.has(name)
	}
	return g.permissions.AllowsSubject(access.Subscribe, name)
}

// maySubscribe reports whether a subscription could receive anything.
func (g *guard) maySubscribe(pattern string) bool {
	return g == nil || inboxOf(pattern) != "" && !g.permissions.None() ||
		len(g.permissions.Narrow(access.Subscribe, pattern)) > 0
}

// Limit applies a grant to the client and its subscriptions; nil lifts the limits. It returns the patterns of the
// subscriptions that can no longer receive anything. They stay, and resume if a later grant permits them.
func (c *Client) Limit(p *access.Permissions) (silenced []string) {
	n := c.native
	n.mu.Lock()
	defer n.mu.Unlock()
	old, next := c.guard.Load(), (*guard)(nil)
	switch {
	case old == nil && p == nil, old != nil && old.permissions == p:
		return nil
	case old == nil:
		next = &guard{p, new(recent), new(recent), new(recent), new(recent)}
	case p != nil:
		next = new(*old)
		next.permissions = p
	}
	c.guard.Store(next)
	for _, s := range c.subs {
		if old.maySubscribe(s.Pattern) && !next.maySubscribe(s.Pattern) {
			silenced = append(silenced, s.Pattern)
		}
		if s.group != "" || inboxOf(s.Pattern) != "" {
			c.unregister(s)
			c.register(s)
		}
	}
	n.notifyChanged()
	return silenced
}

// routesOf returns the index entries that lead to a subscription. For a client with a grant, a queue group member has
// one for each permitted part of its pattern, so that no node picks it for a message that it may not receive. A
// subscription to an inbox has none until the client asks for a reply there.
func (c *Client) routesOf(s *subscription) (routes []*subscription) {
	g, inbox := c.guard.Load(), inboxOf(s.Pattern)
	switch {
	case g != nil && inbox != "" && !g.inboxes.has([]byte(inbox)):
		return nil
	case g == nil || inbox != "" || s.group == "":
		return []*subscription{s}
	}
	for _, part := range g.permissions.Narrow(access.Subscribe, s.Pattern) {
		route := newSubscription(pattern{part, s.group})
		route.client, route.parent = c, s
		routes = append(routes, route)
	}
	return routes
}

// CheckPublish returns an *access.Denial unless the client's grant lists the subject, or the client is answering a
// request. It may answer in an inbox repeatedly, and once per request on any other subject that names no topic.
func (c *Client) CheckPublish(name []byte) error {
	g := c.guard.Load()
	if g == nil || g == c.permittedBy && bytes.Equal(name, c.permitted) {
		return nil
	}
	if g.permissions.AllowsSubject(access.Publish, name) {
		c.permittedBy, c.permitted = g, append(c.permitted[:0], name...)
		return nil
	}
	if g.permissions.None() || c.native.namesTopic(name) {
		return g.permissions.Deny(access.Publish, string(name))
	}
	if answers := isInbox(name) && g.received.has(name) || g.received.take(name); answers {
		return nil
	}
	return g.permissions.Deny(access.Publish, string(name))
}

// Expect lets the client receive the replies to a request that it is about to publish. It returns an *access.Denial if
// the reply subject is another client's inbox, or would make the responder publish where the client may not.
func (c *Client) Expect(reply []byte) error {
	g := c.guard.Load()
	switch {
	case g == nil:
		return nil
	case isInbox(reply):
		if !c.ownsInbox(g, reply) {
			return g.permissions.Deny(access.Subscribe, string(reply))
		}
		g.asked.add(reply)
		c.openInbox(g, inboxOf(string(reply)))
		return nil
	case g.permissions.AllowsSubject(access.Publish, reply):
		return nil
	}
	return g.permissions.Deny(access.Publish, string(reply))
}

// ownsInbox reports whether no client of another principal, and none on another node, waits for replies on the subject.
func (c *Client) ownsInbox(g *guard, reply []byte) bool {
	parent := reply[:bytes.LastIndexByte(reply, '.')+1]
	switch {
	case g.asked.has(reply):
		return true
	case g.received.has(reply): // it belongs to a request of another client
		return false
	case g.parents.has(parent):
		return true
	}
	inbox := inboxOf(string(reply))
	foreign := func(s *subscription) bool {
		if s.members != nil || inboxOf(s.Pattern) != inbox {
			return false
		}
		if s.client == nil {
			return true
		}
		other := s.client.guard.Load()
		return other == nil || other.permissions.Grant().Who != g.permissions.Grant().Who
	}
	if inbox == "" || slices.ContainsFunc(expandGroups(c.native.subjects.Match(nil, reply)), foreign) {
		return false
	}
	if len(parent) > len(inboxPrefix) {
		g.parents.add(parent)
	}
	return true
}

// openInbox makes the client's subscriptions to an inbox receive messages.
func (c *Client) openInbox(g *guard, inbox string) {
	g.inboxes.add([]byte(inbox))
	if !c.hasDormant.Load() {
		return
	}
	n := c.native
	n.mu.Lock()
	defer n.mu.Unlock()
	for s := range c.dormant[inbox] {
		c.unregister(s)
		c.register(s)
		c.subscribed, c.unsettled, c.unannounced = n.seq, n.seq, true
	}
}

// setDormant records whether a subscription waits for openInbox. native.mu must be held.
func (c *Client) setDormant(s *subscription, dormant bool) {
	switch inbox := inboxOf(s.Pattern); {
	case inbox == "":
	case !dormant:
		if delete(c.dormant[inbox], s); len(c.dormant[inbox]) == 0 {
			delete(c.dormant, inbox)
		}
	case c.dormant == nil:
		c.dormant = map[string]map[*subscription]struct{}{inbox: {s: {}}}
	case c.dormant[inbox] == nil:
		c.dormant[inbox] = map[*subscription]struct{}{s: {}}
	default:
		c.dormant[inbox][s] = struct{}{}
	}
	c.hasDormant.Store(len(c.dormant) > 0)
}

func (n *Native) namesTopic(name []byte) bool {
	topic, ok := subject.TopicName(name)
	return ok && n.config.Group.View().Graph.Topic(topic) != nil
}

// maxRecent is how many subjects a [recent] is certain to remember. It holds up to twice as many.
const maxRecent = 1 << 15

// recent counts the latest subjects by their hashes. The zero value is empty. It is safe for concurrent use.
type recent struct {
	mu         sync.Mutex
	young, old map[uint64]uint32
}

var recentSeed = maphash.MakeSeed()

func (r *recent) add(name []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.young == nil || len(r.young) == maxRecent {
		r.young, r.old = map[uint64]uint32{}, r.young
	}
	r.young[maphash.Bytes(recentSeed, name)]++
}

func (r *recent) has(name []byte) bool {
	key := maphash.Bytes(recentSeed, name)
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.young[key] > 0 || r.old[key] > 0
}

// take reverses one add, and reports whether there was one.
func (r *recent) take(name []byte) bool {
	key := maphash.Bytes(recentSeed, name)
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, counts := range []map[uint64]uint32{r.old, r.young} {
		if counts[key] > 0 {
			counts[key]--
			return true
		}
	}
	return false
}

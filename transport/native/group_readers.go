package native

import (
	"slices"
	"strings"
	"sync"

	"floe/topics"
	"floe/topics/subject"
	"floe/transport/clients"
)

// A reader is a member of a queue group whose client may only read. It shares the messages of a plain group. It is never
// a worker, because its acknowledgement would delete an event that others need.

// readersPrefix starts the pattern under which other nodes learn how many of a pattern's members are readers. No subject
// contains a space, so the pattern matches nothing at a node that does not know the prefix.
const readersPrefix = "readers of."

// readers returns the pattern that counts the readers among the members of p.
func (p pattern) readers() pattern { return pattern{readersPrefix + p.subject, p.group} }

// cutReaders reverses [pattern.readers], and reports whether p is a result of it.
func (p pattern) cutReaders() (pattern, bool) {
	subjects, found := strings.CutPrefix(p.subject, readersPrefix)
	return pattern{subjects, p.group}, found
}

// setReaders records how many of the members that another node has announced under p are readers.
func (o *outlet) setReaders(p pattern, count int64) {
	if count == 0 {
		delete(o.readers, p)
	} else {
		o.readers[p] = count
	}

	if s := o.patterns[p]; s != nil {
		s.readers.Store(count)
	}
}

// isReader reports whether a client's subscription, or a route to it, is a reader.
func (s *subscription) isReader() bool { return s.group != "" && s.client.readOnly.Load() }

// workers returns how many of the members that an index entry represents may be workers.
func (s *subscription) workers() (count int64) {
	if s.members == nil {
		return max(0, s.weight.Load()-s.readers.Load()) // the two numbers arrive one after the other
	}

	s.members.mu.RLock()
	defer s.members.mu.RUnlock()
	for _, member := range s.members.list {
		if !member.isReader() {
			count++
		}
	}
	return count
}

// SetReadOnly sets whether the client's role keeps it from being a worker of a durable queue group. Its subscriptions stay,
// and get all other messages.
func (c *Client) SetReadOnly(readOnly bool) {
	n := c.native
	n.mu.Lock()
	defer n.mu.Unlock()
	if c.readOnly.Load() == readOnly {
		return
	}

	for _, s := range c.subs {
		c.count(s, -1)
	}
	c.readOnly.Store(readOnly)
	for _, s := range c.subs {
		c.count(s, 1)
		n.waitingSenders.retry(s.group)
	}
	if len(c.subs) > 0 {
		n.notifyChanged()
	}
}

// Restricted returns the subscriptions that the client's grant has suspended, and its readers.
func (c *Client) Restricted() (all []clients.Subscription) {
	if c.guard.Load() == nil && !c.readOnly.Load() {
		return nil
	}

	c.native.mu.Lock()
	defer c.native.mu.Unlock()
	for _, s := range c.subs {
		if len(s.routes) == 0 || s.isReader() {
			all = append(all, clients.Subscription{Pattern: s.Pattern, Group: s.group})
		}
	}
	return all
}

// WithheldTopics returns the sorted topics for which only the client's role keeps a subscription from being a worker.
func (c *Client) WithheldTopics(subjects, group string) []string {
	if group == "" || !c.readOnly.Load() {
		return nil
	}

	names := c.native.declared.matching(c.native.config.Cluster.View().Graph, subjects, group)
	if g := c.guard.Load(); g != nil {
		names = slices.DeleteFunc(names, func(name string) bool { return !g.receives(subject.Append(nil, name)) })
	}
	return names
}

// declaredGroups finds the topics of a durable queue group. It is safe for concurrent use.
type declaredGroups struct {
	mu      sync.Mutex
	graph   topics.Digest       // of the graph that byGroup is from
	byGroup map[string][]string // replaced, never changed
}

// matching returns, in a new slice, the sorted topics that have the group and match a pattern.
func (d *declaredGroups) matching(g *topics.Graph, subjects, group string) (names []string) {
	if subject.Literal(subjects) {
		name, ok := subject.TopicName([]byte(subjects))
		if !ok || !g.HasGroup(name, group) {
			return nil
		}
		return []string{name}
	}

	var buf []byte
	for _, name := range d.of(g)[group] {
		buf = subject.Append(buf[:0], name)
		if subject.Matches(subjects, buf) {
			names = append(names, name)
		}
	}
	return names
}

// of returns the topics of each group in g.
func (d *declaredGroups) of(g *topics.Graph) map[string][]string {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.byGroup != nil && d.graph == g.Digest() {
		return d.byGroup
	}

	d.graph = g.Digest()
	d.byGroup = map[string][]string{}
	for t := range g.WithReceivers() {
		for _, group := range t.Groups() {
			d.byGroup[group] = append(d.byGroup[group], t.Name)
		}
	}
	return d.byGroup
}

package native

import (
	"time"

	"floe/topics/access"
	"floe/topics/subject"
	"floe/transport/clients"
)

// identity names the client of a queue in the status and the log.
type identity struct{ name, address string }

// client implements delivery.Owner.Client.
func (q *queue) client() (name, address string) {
	if who := q.identity.Load(); who != nil {
		return who.name, who.address
	}
	return "", ""
}

func (q *queue) usage(now int64) clients.Usage {
	q.mu.Lock()
	defer q.mu.Unlock()
	counts := q.sealed().Counts()
	u := clients.Usage{
		Delivered: counts.Delivered + q.valuesTaken, Dropped: counts.Lost(), Backlog: counts.Queued,
		BacklogBytes: int64(q.events.Bytes()),
	}
	if at, found := q.events.Oldest(); found {
		u.Oldest = time.Duration(max(0, now-at))
	}
	return u
}

// Identify sets the name and address under which the client's backlog is reported.
func (c *Client) Identify(name, address string) { c.queue.identity.Store(&identity{name, address}) }

// Usage returns the counters of the client's queue.
func (c *Client) Usage() clients.Usage { return c.queue.usage(c.native.budget.Now()) }

// Subscriptions returns the client's subscriptions, narrowed to what its grant permits.
func (c *Client) Subscriptions() []clients.Subscription {
	c.native.mu.Lock()
	all := make([]clients.Subscription, 0, len(c.subs))
	for _, s := range c.subs {
		all = append(all, clients.Subscription{Pattern: s.Pattern, Group: s.group})
	}
	c.native.mu.Unlock()
	g := c.guard.Load()
	if g == nil {
		return all
	}
	var permitted []clients.Subscription
	for _, s := range all {
		if inboxOf(s.Pattern) != "" {
			permitted = append(permitted, s)
			continue
		}
		for _, s.Pattern = range g.permissions.Narrow(access.Subscribe, s.Pattern) {
			permitted = append(permitted, s)
		}
	}
	return permitted
}

// Identify sets the name and address under which the subscriber's backlog is reported, and returns its number there.
func (s *Subscriber) Identify(name, address string) (number uint64) {
	s.queue.identity.Store(&identity{name, address})
	return s.number
}

// Usage returns the counters of the subscriber's queue.
func (s *Subscriber) Usage() clients.Usage { return s.queue.usage(s.native.budget.Now()) }

// Subscriptions returns the subscriber's topics that still exist.
func (s *Subscriber) Subscriptions() (all []clients.Subscription) {
	g := s.native.config.Cluster.View().Graph
	for id, name := range s.names {
		if g.ByID(id) != nil {
			all = append(all, clients.Subscription{Pattern: string(subject.Append(nil, name)), ByName: true})
		}
	}
	return all
}

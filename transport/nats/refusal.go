package nats

import (
	"fmt"
	"maps"
	"time"

	"floe/cluster/wake"
	"floe/topics"
	"floe/topics/access"
	"floe/transport/clients"
)

// This file tells a client that its role keeps it from being a worker, and remembers the SUBs that were refused.
// refusal_status.go tells the operator.

const (
	// maxRefused limits the refused SUBs that a connection remembers.
	maxRefused = 32
	// groupCheckInterval is the minimum time between two checks of all clients against the declared groups.
	groupCheckInterval = time.Second

	workerNeedsRole = "a worker of a durable queue group needs the role publish"
)

// refuseSubscription answers a SUB with a violation. The status reports it until the client gives it up.
func (c *conn) refuseSubscription(id string, sub clients.Subscription, denial error, line string) {
	c.mu.Lock()
	if c.refused == nil {
		c.refused = map[clients.Subscription]string{}
	}
	if _, known := c.refused[sub]; known || len(c.refused) < maxRefused {
		c.refused[sub] = id
	}
	c.mu.Unlock()

	c.deny(denial, line)
}

func (c *conn) workerDenial(sub clients.Subscription) error {
	d := c.applied.Load()
	denial := &access.Denial{Who: d.Client.Name, Action: access.Subscribe, What: sub.Pattern}
	return fmt.Errorf("%w in the group %.300q: it has the role %s, and %s", denial, sub.Group, d.Role, workerNeedsRole)
}

// noteSubscribed follows a SUB that has succeeded. It may have been refused before, or match topics that are withheld.
func (c *conn) noteSubscribed(sub clients.Subscription) {
	if len(c.refused) == 0 && (sub.Group == "" || c.mayPublish.Load()) {
		return
	}

	c.mu.Lock()
	delete(c.refused, sub)
	withheld := len(c.client.WithheldTopics(sub.Pattern, sub.Group)) > 0
	told := c.toldWithheld[sub] // watchGroups may have seen the subscription first
	if withheld {
		c.toldWithheld[sub] = true
	}
	c.mu.Unlock()

	if withheld && !told {
		c.deny(c.workerDenial(sub), withheldNotice(sub))
	}
}

// forgetRefused follows an UNSUB.
func (c *conn) forgetRefused(id []byte) {
	if len(c.refused) == 0 && c.mayPublish.Load() {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.toldWithheld) > 0 {
		c.announceWithheld() // forgets the subscriptions that have ended
	}
	maps.DeleteFunc(c.refused, func(_ clients.Subscription, refusedID string) bool { return refusedID == string(id) })
}

// announceWithheld sends a notice for each subscription that has begun to match a withheld topic. c.mu must be held.
func (c *conn) announceWithheld() {
	if c.mayPublish.Load() {
		clear(c.toldWithheld)
		return
	}

	told := map[clients.Subscription]bool{}
	for _, sub := range c.client.Restricted() {
		if told[sub] || len(c.client.WithheldTopics(sub.Pattern, sub.Group)) == 0 {
			continue
		}
		told[sub] = true
		if !c.toldWithheld[sub] {
			c.out.addUrgent(withheldNotice(sub))
		}
	}
	c.toldWithheld = told
}

func withheldNotice(sub clients.Subscription) string {
	return subscriptionNotice(sub.Pattern+" "+sub.Group, workerNeedsRole)
}

// watchGroups tells the members of a queue group that has become durable if they cannot be its workers.
func (s *Server) watchGroups() {
	var checked topics.Digest
	for s.stopping.Err() == nil {
		changed := s.config.Cluster.Changed()
		graph := s.config.Cluster.View().Graph.Digest()
		if graph == checked {
			wake.On(s.stopping, changed)
			continue
		}

		checked = graph
		for c := range s.open() {
			c.mu.Lock()
			c.announceWithheld()
			c.mu.Unlock()
		}
		wake.After(s.stopping, groupCheckInterval)
	}
}

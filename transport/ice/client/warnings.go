package client

import (
	"fmt"
	"slices"
)

// maxWarnings limits the subscribers that [Client.Warnings] names.
const maxWarnings = 10

// Warnings describes the subscribers whose process is alive, but has held up their events for the send timeout.
func (c *Client) Warnings() (warnings []string) {
	for _, conn := range c.connections() {
		for _, s := range conn.subscribers() {
			symptom := s.symptom(conn)
			if symptom == "" {
				continue
			}
			warnings = append(warnings, fmt.Sprintf("subscriber %q of topic %q at %s %s for over %v, "+
				"and its events wait; if it is stuck rather than slow, restart its process or remove it with floe unsubscribe",
				s.proxy.Identity.String(), s.topic, conn.address.hostPort(), symptom, c.config.SendTimeout))
		}
	}
	slices.Sort(warnings)
	warnings = slices.Compact(warnings) // the lanes of one subscriber
	if more := len(warnings) - maxWarnings; more > 1 {
		return append(warnings[:maxWarnings], fmt.Sprintf("%d more subscribers accept no data", more))
	}
	return warnings
}

func (c *conn) subscribers() (all []*subscriber) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for attached := range c.attached {
		if s, ok := attached.(*subscriber); ok {
			all = append(all, s)
		}
	}
	return all
}

// symptom describes how the subscriber holds up its events, or returns "".
func (s *subscriber) symptom(c *conn) string {
	timeout := c.client.config.SendTimeout
	hasBacklog := s.receiver.Waiting() > 0
	if c.stalled.Load() && !c.repliedWithin(timeout) {
		hasUnconfirmed := s.awaitsAcks && !c.unacked.empty()
		if hasBacklog || hasUnconfirmed {
			return "has accepted no data"
		}
	}
	if !hasBacklog || s.receiver.Durable() { // package delivery reports a durable subscriber's missing reply
		return ""
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.outstanding) > 0 && s.outstanding[0].dueSince != 0 && elapsed(s.outstanding[0].dueSince) > timeout {
		return "has not replied"
	}
	return ""
}

package client

import (
	"context"
	"net/http"
	"time"

	"floe/transport/http/api"
)

// Publish publishes one event. For many events, a [Publisher] is much faster.
func (c *Client) Publish(ctx context.Context, p api.Publish) error {
	if err := checkEvent(p); err != nil {
		return err
	}
	r := request{method: http.MethodPost, path: "/v1/events", body: p, change: true}
	if c.plan != nil {
		return c.requestPlan(ctx, r)
	}

	ctx, cancel := context.WithTimeout(ctx, c.config.Timeout)
	defer cancel()
	if live := c.live.Load(); live != nil && time.Now().Before(live.until) {
		if err := c.sendEvent(ctx, live.address, r, live.checkTime); !canFailOver(err) {
			return err
		}
	}

	r.avoid = c.avoided(r)
	began := time.Now()
	return c.sendToLiveNode(ctx, r, func(address string, r request) error {
		return c.sendEvent(ctx, address, r, time.Since(began))
	})
}

// liveNode is a node that has just accepted an event. A health check shows that a node was alive up to a round trip ago. So
// does that response, for an event that follows it within a round trip.
type liveNode struct {
	address   string
	checkTime time.Duration // of the last health check; an event's own time includes the wait for the disk
	until     time.Time
}

func (c *Client) sendEvent(ctx context.Context, address string, r request, checkTime time.Duration) error {
	began := time.Now()
	response, err := c.fetch(ctx, address, r)
	if err != nil {
		c.live.Store(nil)
		return err
	}

	var live *liveNode
	if now := time.Now(); !isDraining(response.header) {
		live = &liveNode{address: address, checkTime: checkTime, until: now.Add(min(checkTime, now.Sub(began)))}
	}
	c.live.Store(live)
	return c.decode(address, response, new(api.Done))
}

func isDraining(h http.Header) bool { return h.Get("Floe-Draining") == "true" }

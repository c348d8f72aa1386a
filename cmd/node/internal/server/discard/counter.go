// Package discard counts, on all nodes, the backlogs that a command would discard with their subscription, link or topic.
package discard

import (
	"context"
	"maps"
	"slices"
	"time"

	"floe/cmd/node/internal/server/peercall"
	"floe/topics"
	"floe/transport/http/api"
)

var countMethod = peercall.Method[selection, int]{
	Name: "backlog.count", Timeout: 500 * time.Millisecond, DownTimeout: 50 * time.Millisecond,
}

// outlastingMethod calls a member's delivery.Hub.Outlasting.
var outlastingMethod = peercall.Method[peercall.None, map[uint64]topics.ID]{
	Name: "backlog.outlasting", Timeout: countMethod.Timeout, DownTimeout: countMethod.DownTimeout,
}

// selection names one receiver of a topic, or all if Serial is 0.
type selection struct {
	Topic  topics.ID `json:"topic"`
	Serial uint64    `json:"serial,omitempty"`
}

func (s selection) includes(serial uint64) bool { return s.Serial == 0 || s.Serial == serial }

// Counter counts queued events on all nodes. Set all fields, and then call Serve.
type Counter struct {
	Peers peercall.Peers
	// Others returns the ids of the other nodes.
	Others func() []string
	// Local counts the events on this node; see delivery.Hub.Queued.
	Local func(topic topics.ID, serial uint64) int
	// LocalOutlasting is delivery.Hub.Outlasting of this node.
	LocalOutlasting func() map[uint64]topics.ID
	// HadBacklog reports whether a node had any queued events when it last responded.
	HadBacklog func(node string) bool
}

// Serve starts to serve the calls of other nodes.
func (c *Counter) Serve() {
	countMethod.Serve(c.Peers, func(_ context.Context, s selection) int { return c.Local(s.Topic, s.Serial) })
	outlastingMethod.Serve(c.Peers, func(context.Context, peercall.None) map[uint64]topics.ID { return c.LocalOutlasting() })
}

// OutlastingReceivers joins the results of delivery.Hub.Outlasting, and reports whether all nodes have responded.
func (c *Counter) OutlastingReceivers(ctx context.Context) (all map[uint64]topics.ID, complete bool) {
	all = map[uint64]topics.ID{}
	replies, silent := outlastingMethod.Gather(ctx, c.Peers, append(c.Others(), c.Peers.ID()), peercall.None{})
	for _, reply := range replies {
		maps.Copy(all, reply)
	}
	return all, len(silent) == 0
}

// Outlasting implements a part of http.Backlogs.
func (c *Counter) Outlasting(ctx context.Context) map[topics.ID]bool {
	all := map[topics.ID]bool{}
	receivers, _ := c.OutlastingReceivers(ctx)
	for _, id := range receivers {
		all[id] = true
	}
	return all
}

// Queued implements a part of http.Backlogs.
func (c *Counter) Queued(ctx context.Context, t *topics.Topic, serial uint64) *api.Discarded {
	s := selection{t.ID, serial}
	if !s.hasQueue(t) {
		return nil
	}
	d := &api.Discarded{Topic: t.Name}
	counts, failed := countMethod.Gather(ctx, c.Peers, append(c.Others(), c.Peers.ID()), s)
	for _, events := range counts {
		d.Events += events
	}
	d.Uncounted = slices.Sorted(maps.Keys(failed))
	// A node may have stored events since it last responded.
	durable := c.Peers.View().PolicyOf(t.Name).Durable
	suspected := slices.ContainsFunc(d.Uncounted, func(node string) bool { return durable || c.HadBacklog(node) })
	if d.Events == 0 && !suspected {
		return nil
	}
	return d
}

// hasQueue reports whether any selected receiver can have a queue. A link within the cluster has none.
func (s selection) hasQueue(t *topics.Topic) bool {
	return slices.ContainsFunc(t.Subscriptions, func(sub topics.Subscription) bool { return s.includes(sub.Serial) }) ||
		slices.ContainsFunc(t.Links, func(l topics.Link) bool { return l.Remote != nil && s.includes(l.Serial) })
}

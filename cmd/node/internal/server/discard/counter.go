// Package discard counts, on all nodes, the backlogs that a command would discard with their subscription, link or topic.
package discard

import (
	"context"
	"slices"
	"time"

	"floe/cmd/node/internal/server/peercall"
	"floe/fsm"
	"floe/topics"
	"floe/transport/http/api"
)

var countMethod = peercall.Method[selection, int]{
	Name: "backlog.count", Since: fsm.Version6, Timeout: 500 * time.Millisecond, DownTimeout: 50 * time.Millisecond,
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
	// Listed returns the backlogs in the status of some nodes. Below cluster version 6 there is nothing else.
	Listed func(ctx context.Context, nodes []string) map[string]*api.Queues
	// HadBacklog reports whether a node had any queued events when it last responded.
	HadBacklog func(node string) bool
}

// Serve starts to serve the calls of other nodes.
func (c *Counter) Serve() {
	countMethod.Serve(c.Peers, func(_ context.Context, s selection) int { return c.Local(s.Topic, s.Serial) })
}

// Queued implements a part of http.Backlogs.
func (c *Counter) Queued(ctx context.Context, t *topics.Topic, serial uint64) *api.Discarded {
	s := selection{t.ID, serial}
	receivers := s.labels(t)
	if len(receivers) == 0 {
		return nil
	}
	d := &api.Discarded{Topic: t.Name}
	counts, failed := countMethod.Gather(ctx, c.Peers, append(c.Others(), c.Peers.ID()), s)
	for _, events := range counts {
		d.Events += events
	}
	var older []string
	for node, err := range failed {
		if peercall.Older(err) {
			older = append(older, node)
		}
	}
	listed, suspected := c.Listed(ctx, older), false
	// A node may have stored events since it last responded.
	durable := c.Peers.View().MayHaveDurableEvents(t.Name, time.Now().UnixNano())
	for node := range failed {
		q := listed[node]
		if q == nil || q.More > 0 {
			d.Uncounted = append(d.Uncounted, node)
			suspected = suspected || durable || q != nil || c.HadBacklog(node)
		}
		d.Events += Sum(q, func(b api.Backlog) bool { return b.Topic == t.Name && receivers[b.Receiver] })
	}
	if d.Events == 0 && !suspected {
		return nil
	}
	slices.Sort(d.Uncounted)
	return d
}

// labels returns the names of the selected receivers. A link within the cluster has no queue, and is not one.
func (s selection) labels(t *topics.Topic) map[string]bool {
	labels := map[string]bool{}
	for _, sub := range t.Subscriptions {
		if s.includes(sub.Serial) {
			labels[label(sub.Identity)] = true
		}
	}
	for _, l := range t.Links {
		if l.Remote != nil && s.includes(l.Serial) {
			labels[label(l.Remote.Identity)] = true
		}
	}
	return labels
}

// Sum counts the events of the matching Ice subscribers and links in a node's status. q may be nil.
func Sum(q *api.Queues, match func(api.Backlog) bool) (events int) {
	if q == nil {
		return 0
	}
	for _, b := range q.Backlogs {
		if stored := b.Kind == "subscriber" || b.Kind == "link"; stored && match(b) {
			events += b.Events
		}
	}
	return events
}

// label returns the name by which package delivery knows a receiver.
func label(id topics.Identity) string {
	if id.Category == "" {
		return id.Name
	}
	return id.Category + "/" + id.Name
}

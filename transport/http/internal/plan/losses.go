package plan

import (
	"context"
	"slices"
	"sync"

	"floe/topics"
	"floe/transport/http/api"
	"floe/transport/ice/proto"
)

// concurrentCounts limits the topics whose backlogs are counted at once.
const concurrentCounts = 16

// backlogs selects the queues of some receivers of a topic.
type backlogs struct {
	topic   *topics.Topic
	serials []uint64
}

// allReceivers is the value of backlogs.serials for a whole topic.
var allReceivers = []uint64{0}

// Losses lists the receivers that go, with their queued events, sorted by topic.
func (t Transition) Losses(ctx context.Context) (all []api.Loss) {
	var losses []api.Loss
	var lost []backlogs
	for _, name := range t.changedTopics(t.Before) {
		was, is := t.After.Graph.Difference(t.Before.Graph, name)
		if was == nil {
			continue
		}
		loss, serials := t.lostReceivers(was)
		if len(serials) == 0 {
			continue
		}
		if is == nil {
			serials = allReceivers
		}
		losses = append(losses, loss)
		lost = append(lost, backlogs{was, serials})
	}
	for i, discarded := range t.countEach(ctx, lost) {
		l := losses[i]
		l.Discarded = discarded
		if discarded != nil {
			discarded.SetAside = discarded.Durable && !t.ByName
		}
		if len(l.Subscribers)+len(l.Links) > 0 || discarded != nil {
			all = append(all, l)
		}
	}
	return all
}

func (t Transition) lostReceivers(was *topics.Topic) (loss api.Loss, serials []uint64) {
	loss.Topic = was.Name
	for _, s := range was.Subscriptions {
		if next := t.After.Graph.FindSubscription(was.Name, s.Identity); next == nil || next.Serial != s.Serial {
			serials = append(serials, s.Serial)
			if s.Group == "" { // a group is listed among the changes
				loss.Subscribers = append(loss.Subscribers, proto.Identity(s.Identity).String())
			}
		}
	}
	slices.Sort(loss.Subscribers)
	for _, l := range was.Links { // the backlog of a hidden link holds events of this topic too
		if l.Remote == nil || t.keepsLink(was.Name, l) { // a local link has no queue
			continue
		}
		serials = append(serials, l.Serial)
		if to, remote := LinkName(t.Before, l); remote == RemoteIceStorm && t.Before.SeesTarget(t.Viewer, l) {
			loss.Links = append(loss.Links, to)
		}
	}
	return loss, serials
}

// countEach returns the count of each selection, which is nil if it has no events.
func (t Transition) countEach(ctx context.Context, all []backlogs) []*api.Discarded {
	counts := make([]*api.Discarded, len(all))
	if t.Queued == nil {
		return counts
	}
	var workers sync.WaitGroup
	for first := range min(concurrentCounts, len(all)) {
		workers.Go(func() {
			for i := first; i < len(all); i += concurrentCounts {
				counts[i] = t.count(ctx, all[i])
			}
		})
	}
	workers.Wait()
	return counts
}

func (t Transition) count(ctx context.Context, b backlogs) *api.Discarded {
	if len(b.serials) > 1 && ctx.Err() == nil && t.Queued(b.topic, 0) == nil {
		return nil // one call has settled all
	}
	sum := api.Discarded{Topic: b.topic.Name}
	for _, serial := range b.serials {
		if ctx.Err() != nil {
			sum.Durable = t.mayHaveDurableEvents(b.topic)
			if sum.Durable || sum.Events > 0 { // a lack of time must not pass for an empty backlog
				sum.Uncounted = t.nodes()
				return &sum
			}
			break
		}
		if d := t.Queued(b.topic, serial); d != nil {
			sum.Events += d.Events
			sum.Uncounted = append(sum.Uncounted, d.Uncounted...)
		}
	}
	if sum.Events+len(sum.Uncounted) == 0 {
		return nil
	}
	sum.Durable = t.mayHaveDurableEvents(b.topic)
	slices.Sort(sum.Uncounted)
	sum.Uncounted = slices.Compact(sum.Uncounted)
	return &sum
}

func (t Transition) nodes() (ids []string) {
	for _, m := range t.Before.Members {
		ids = append(ids, m.ID)
	}
	return ids
}

package http

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"floe/fsm"
	"floe/topics"
	"floe/topics/subject"
	"floe/transport/http/api"
)

const (
	// concurrentCounts limits the topics whose backlogs are counted at once.
	concurrentCounts = 16
	// maxNamedClients limits the NATS and HTTP subscribers that a diff describes. The others are only counted.
	maxNamedClients = 20
)

// loss is an [api.Loss] with what is needed to count its backlogs.
type loss struct {
	api.Loss
	serials []uint64 // of the subscriptions and remote links that go
}

// findLosses lists the receivers that the plan removes.
func (p *plan) findLosses() {
	p.losses = map[string]*loss{}
	seen := map[string]bool{}
	compare := func(name string) {
		if !seen[name] {
			seen[name] = true
			p.findLoss(name)
		}
	}
	for _, op := range p.batch.Ops {
		switch o := op.(type) {
		case fsm.DestroyTopic:
			p.destroyed[o.Name] = true
			compare(o.Name)
		case fsm.Unlink:
			compare(o.From)
		case fsm.ChangeAccess:
			for t := range p.all.Graph.WithReceivers() {
				compare(t.Name)
			}
		}
	}
}

func (p *plan) findLoss(name string) {
	t, _ := p.after.Graph.Difference(p.all.Graph, name)
	if t == nil || p.view.Graph.ID(name) == 0 {
		return
	}
	l := &loss{Loss: api.Loss{Topic: name}}
	for _, s := range t.Subscriptions {
		if p.after.Graph.FindSubscription(name, s.Identity) == nil {
			l.Subscribers, l.serials = append(l.Subscribers, identityText(s.Identity)), append(l.serials, s.Serial)
		}
	}
	for _, link := range p.all.VisibleLinks(p.permissions, t) {
		if link.Remote == nil || p.after.Graph.FindLink(name, link.Remote.Identity) != nil {
			continue
		}
		l.serials = append(l.serials, link.Serial)
		if to, remote := LinkName(p.view, link); remote == remoteIceStorm {
			l.Links = append(l.Links, to)
		}
	}
	if slices.Sort(l.Subscribers); len(l.serials) > 0 {
		p.losses[name] = l
	}
}

// listLosses returns those that have something to report, sorted by topic.
func (p *plan) listLosses() (all []api.Loss) {
	for _, name := range slices.Sorted(maps.Keys(p.losses)) {
		if l := p.losses[name].Loss; len(l.Subscribers)+len(l.Links)+l.Connected > 0 || l.Discarded != nil {
			all = append(all, l)
		}
	}
	return all
}

// countLosses adds what the replicated state does not know: queued events, and NATS and HTTP subscribers. It leaves
// most of the request's time for the change.
func (s *applyService) countLosses(ctx context.Context, p *plan) {
	deadline, _ := ctx.Deadline()
	stop := time.Now().Add(time.Until(deadline) / 4)
	ctx, cancel := context.WithDeadline(ctx, stop.Add(time.Until(stop)))
	defer cancel()
	for some := range slices.Chunk(slices.Collect(maps.Values(p.losses)), concurrentCounts) {
		if time.Now().After(stop) {
			p.warn("there was no time to count all queued events; try a longer --timeout")
			break
		}
		var counts sync.WaitGroup
		for _, l := range some {
			counts.Go(func() { l.Discarded = s.queued(ctx, p.all.Graph.Topic(l.Topic), l.serials, p.destroyed[l.Topic]) })
		}
		counts.Wait()
	}
	if len(p.destroyed) > 0 && s.clients != nil {
		s.findConnected(ctx, p)
	}
	p.out.Losses = p.listLosses()
}

func (s *applyService) queued(ctx context.Context, t *topics.Topic, serials []uint64, destroyed bool) *api.Discarded {
	total := s.backlogs.Queued(ctx, t, 0)
	if total == nil || destroyed {
		return total
	}
	sum := api.Discarded{Topic: t.Name, Uncounted: total.Uncounted}
	for _, serial := range serials {
		if ctx.Err() != nil {
			return total // an upper bound
		}
		if d := s.backlogs.Queued(ctx, t, serial); d != nil {
			sum.Events += d.Events
		}
	}
	if sum.Events+len(sum.Uncounted) == 0 {
		return nil
	}
	return &sum
}

func (s *applyService) findConnected(ctx context.Context, p *plan) {
	counts, room := s.clients.CountSubscribers(ctx, nil), maxNamedClients
	for _, m := range counts.Missing {
		p.warn("the NATS and HTTP subscribers of node %s are not listed: %s", m.Node, m.Reason)
	}
	for _, count := range counts.Topics {
		connected := count.Protocols["nats"] + count.Protocols["http"]
		if !p.destroyed[count.Name] || connected == 0 {
			continue
		}
		if p.losses[count.Name] == nil {
			p.losses[count.Name] = &loss{Loss: api.Loss{Topic: count.Name}}
		}
		l := p.losses[count.Name]
		if l.Connected = connected; room <= 0 {
			continue
		}
		page, _ := s.clients.List(ctx, ClientQuery{Permissions: p.permissions, Limit: room, // on an error, the count remains
			Match: string(subject.Append(nil, count.Name)), Protocols: []string{"nats", "http"}})
		for _, c := range page.Clients {
			l.Clients = append(l.Clients, fmt.Sprintf("%s at %s", c.ID, c.Address))
		}
		room -= connected
	}
}

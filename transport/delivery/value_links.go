package delivery

import (
	"context"
	"maps"
	"math"
	"sync"
	"time"

	"floe/cluster/wake"
	"floe/fsm"
	"floe/topics"
	"floe/transport/latest"
)

// A value crosses a link within the cluster on its publisher's node. But the link may be younger than the value, or than that node's
// view. So the leader also reads the changes of each topic for such links, and copies them again. A follower must not do that,
// because an outdated view still has links that were removed.

// copyEvery is the pause between the leader's passes. It lets a topic skip most values, which their publishers have copied anyway.
const copyEvery = 250 * time.Millisecond

// valueLinks has the leader's place in the topics whose values cross links within the cluster.
type valueLinks struct {
	wake wake.Signal

	mu  sync.Mutex
	due map[topics.ID]bool

	// readers is used only by [Hub.copyValues].
	readers map[topics.ID]map[localLink]*latest.Reader
}

// localLink is a link between two topics that both have the policy, for as long as it stays the same.
type localLink struct {
	serial      uint64
	cost        int32
	targetSince uint64
}

// note has the next pass read a topic.
func (l *valueLinks) note(id topics.ID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.due == nil {
		l.due = map[topics.ID]bool{}
		l.wake.Notify()
	}
	l.due[id] = true
}

func (l *valueLinks) takeDue() map[topics.ID]bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	due := l.due
	l.due = nil
	return due
}

// copyValues makes the passes until ctx is done.
func (h *Hub) copyValues(ctx context.Context) {
	l := &h.valueLinks
	l.readers = map[topics.ID]map[localLink]*latest.Reader{}
	for wake.On(ctx, l.wake) {
		for id := range l.takeDue() {
			l.readers[id] = h.copyOverLinks(id, l.readers[id])
		}

		if g := h.cluster.View().Graph; len(l.readers) > 2*g.Len() {
			maps.DeleteFunc(l.readers, func(id topics.ID, _ map[localLink]*latest.Reader) bool { return g.ByID(id) == nil })
		}
		wake.After(ctx, copyEvery)
	}
}

// copyOverLinks copies what the local links of a topic lack, and returns their readers.
func (h *Hub) copyOverLinks(id topics.ID, former map[localLink]*latest.Reader) map[localLink]*latest.Reader {
	source, hasValues := h.Values().Holding(id)
	if !hasValues || !h.Values().Leads() {
		return nil
	}

	readers := map[localLink]*latest.Reader{}
	v := h.cluster.View()
	all := localLinksOf(v, id)
	present := all
	for link := range all {
		r := former[link]
		if r == nil {
			r = new(latest.Reader)
		}
		readers[link] = r

		var values []latest.Value
		for done := false; !done; {
			values, done = h.Values().Read(values[:0], r, source, latest.Batch{Values: copyBatch, Bytes: math.MaxInt})
			if now := h.cluster.View(); now != v { // some values may be from after the removal of the link
				v, present = now, localLinksOf(now, id)
			}
			if to := present[link]; to != nil {
				h.copyCrossing(to, link.cost, values)
			}
		}
	}
	return readers
}

const copyBatch = 4096

func (h *Hub) copyCrossing(to *latest.Target, cost int32, values []latest.Value) {
	for _, v := range values {
		if v.Crosses(cost) {
			h.Values().Copy(*to, v, nil)
		}
	}
}

// localLinksOf returns the links that carry a topic's values within the cluster, with their targets.
func localLinksOf(v *fsm.View, id topics.ID) map[localLink]*latest.Target {
	plan := v.Graph.Plan(id)
	if plan == nil {
		return nil
	}

	links := map[localLink]*latest.Target{}
	for _, hop := range plan.Hops {
		if to := targetOf(v, hop.Target); to != nil {
			links[localLink{serial: hop.Link.Serial, cost: hop.Link.Cost, targetSince: v.LatestSince(to.Name)}] = to
		}
	}
	return links
}

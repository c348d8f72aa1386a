package server

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"floe/cluster/wake"
	"floe/fsm"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/http"
)

const (
	// growthSampleEvery is the interval at which the backlogs of links are sampled.
	growthSampleEvery = 10 * time.Second
	samplesPerMinute  = int(time.Minute / growthSampleEvery)
	// growthMinutes is how long a backlog must grow before the status warns of it.
	growthMinutes = 3
)

// backlogTrend decides whether a link's backlog keeps growing. It compares the smallest size in each minute, so a burst
// counts only if it has not drained before the next one. The zero value is a link that keeps up.
type backlogTrend struct {
	samples     int // in the current minute
	low         int // the smallest size in the current minute, in bytes
	previousLow int
	rises       int // consecutive minutes whose low exceeded the previous low
}

// add takes the next sample.
func (b *backlogTrend) add(s delivery.ReceiverStats) {
	if s.Oldest < growthSampleEvery { // all events of the previous sample have left
		*b = backlogTrend{}
		return
	}
	if b.samples == 0 || s.QueuedBytes < b.low {
		b.low = s.QueuedBytes
	}
	b.samples++
	if b.low <= b.previousLow {
		b.rises = 0
	}
	if b.samples < samplesPerMinute {
		return
	}
	if b.low > b.previousLow {
		b.rises++
	}
	b.previousLow = b.low
	b.samples = 0
}

func (b *backlogTrend) growing() bool { return b.rises >= growthMinutes }

// linkKey identifies a link.
type linkKey struct {
	from   topics.ID
	serial uint64
}

// linkGrowth follows the backlogs of the links to other clusters and IceStorms. One goroutine calls sample, and any may
// call warnings.
type linkGrowth struct {
	trends  map[linkKey]backlogTrend
	growing atomic.Pointer[[]string] // names of links
}

// sample reads the backlog of each link. A link that is down starts again, because it is reported as a problem.
func (g *linkGrowth) sample(v *fsm.View, statsOf func(topics.ID) delivery.TopicStats) {
	trends := map[linkKey]backlogTrend{}
	var growing []string
	for t := range v.Graph.WithReceivers() {
		if !slices.ContainsFunc(t.Links, leavesSite) {
			continue
		}
		for _, s := range statsOf(t.ID).Receivers {
			if !s.Link || s.State != "active" {
				continue
			}
			key := linkKey{t.ID, s.Serial}
			trend := g.trends[key]
			trend.add(s)
			trends[key] = trend
			if l := v.Graph.FindLink(t.Name, s.Identity); trend.growing() && l != nil && leavesSite(*l) {
				to, _ := http.LinkName(v, *l)
				growing = append(growing, fmt.Sprintf("%q to %q", t.Name, to))
			}
		}
	}
	g.trends = trends
	g.growing.Store(&growing)
}

func leavesSite(l topics.Link) bool { return l.Remote != nil && l.Remote.Messages == nil }

func (g *linkGrowth) warnings() []string {
	growing := g.growing.Load()
	if growing == nil || len(*growing) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("the backlog of %s has grown for %d minutes or more, and events will be dropped or refused at its limit; "+
		"publish less, or speed up the line or the far side; floe subscribers shows its size, and a larger --spool-bytes gains time",
		nameSome("link", *growing), growthMinutes)}
}

// watchLinkGrowth samples the links until ctx is done.
func (n *Node) watchLinkGrowth(ctx context.Context) error {
	for wake.After(ctx, growthSampleEvery) {
		n.linkGrowth.sample(n.cluster.View(), n.hub.TopicStats)
	}
	return nil
}

package check

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"floe/scripts/suite/history"
)

// LinkLimit is how long a link may carry nothing while no fault blocks it. It allows for the backoff of floe and of TCP,
// and for finding out that a node is dead.
const LinkLimit = 25 * time.Second

// SiteOf returns the cluster of a topic of the federation workload.
func SiteOf(topic string) string {
	site, _, _ := strings.Cut(topic, "-")
	return site
}

// FederationRun is the input of [Federation]. Each node has one publisher, and Faults are sorted by their start.
type FederationRun struct {
	EventRun
	// Sites holds the nodes of each cluster.
	Sites map[string][]string
	// Ops contains the status polls, which reveal the nodes' queues and stalls of the machine.
	Ops []history.Op
}

// Federation checks what the subscribers of one cluster receive from the other. scan is as for [Events].
func Federation(run FederationRun, scan func(func(EventDelivery))) EventResult {
	c := federationChecker{eventChecker: newEventChecker(run.EventRun), single: newVerdict(LinksOnce),
		inOrder: newVerdict(LinksOrdered), lossless: newVerdict(LinksNoLoss), resumes: newVerdict(LinksResume)}
	c.disks = newDiskLosses(run.Ops, run.Faults, largestGroup(run.Subscribers, func(s Subscriber) string { return s.Topic }),
		sortedKeys(run.Sites)...)
	path := newVerdict(LinksPath)
	c.hops, c.costs, c.intact = path, path, path
	scan(c.deliver)
	accepted := map[string][]int{}
	for event, s := range run.Sent {
		if s.Outcome == history.OK {
			accepted[s.Node], c.end = append(accepted[s.Node], event), max(c.end, s.Start)
			c.result.Accepted++
		}
	}
	machine := stalls(run.Ops, 0)
	for _, sub := range run.Subscribers {
		for _, site := range sortedKeys(run.Sites) {
			if site == SiteOf(sub.Topic) {
				continue
			}
			for _, node := range run.Sites[site] {
				route := newLinkRoute(node, sub.Halt, run.Sites[site], run.Sites[SiteOf(sub.Topic)], run.Faults, machine)
				c.checkRoute(route, sub, accepted[node])
			}
		}
	}
	for _, v := range []*Verdict{path, c.single, c.inOrder} {
		v.summarize(c.crossed, "%d deliveries from another cluster", c.crossed)
	}
	c.single.Checked += fmt.Sprintf("; %d repeated after a receiving node failed", c.repeated)
	c.inOrder.Checked += fmt.Sprintf("; %d overtaken after a node failed or left", c.overtaken)
	c.lossless.summarize(c.safe, "%d of %d deliveries were exposed to no crash or lost disk", c.safe, c.result.Expected)
	c.lossless.Losses = lossesOf("federation", c.result.Expected, crashLoss(c.lost.crash, c.exposed),
		c.disks.judge(c.lossless), unexplainedLoss(c.lost.unexplained))
	c.resumes.setTiming("first delivery once no fault blocks a link", NewLatency(c.waits))
	c.resumes.summarize(len(c.waits), "%d periods in which a link had to carry events; the limit is %s",
		len(c.waits), LinkLimit)
	c.result.LostAfterFaults = c.lost.unexplained
	c.result.Verdicts = []Verdict{*path, *c.single, *c.inOrder, *c.lossless, *c.resumes}
	return c.result
}

type federationChecker struct {
	*eventChecker
	single, inOrder, lossless, resumes *Verdict
	// end is when the last event was published.
	end int64
	// crossed counts the deliveries, and repeated and overtaken those that a fault excuses.
	crossed, repeated, overtaken int
	// exposed counts the deliveries that a crash may have lost, and safe those that nothing may have.
	exposed, safe int
	lost          lossCounts
	disks         *diskLosses
	waits         []time.Duration
}

// checkRoute checks what one subscriber received of the events that one far node accepted.
func (c *federationChecker) checkRoute(route linkRoute, sub Subscriber, accepted []int) {
	due := slices.DeleteFunc(slices.Clone(accepted), func(event int) bool { return !c.expects(sub, c.run.Sent[event]) })
	if len(due) == 0 {
		c.resumes.addViolation("%s accepted no event for %s", route.sender, sub.Name)
		return
	}
	deliveries := c.arrivals[stream{sub.Name, c.run.Sent[due[0]].Publisher}]
	slices.SortStableFunc(deliveries, func(a, b delivery) int { return cmp.Compare(a.time, b.time) })
	c.checkMissing(route, sub, due, c.checkSequence(route, sub, deliveries))
	if sub.Halt == 0 {
		c.checkFlow(route, sub, deliveries)
	}
}

// checkSequence reports duplicates and reordering, and returns the time of each event's first arrival.
func (c *federationChecker) checkSequence(route linkRoute, sub Subscriber, deliveries []delivery) map[int]int64 {
	arrived, highest := map[int]int64{}, uint64(0)
	for _, d := range deliveries {
		c.crossed++
		s := c.run.Sent[d.event]
		travel := Span{s.Start, d.time}
		first, again := arrived[d.event]
		switch {
		case again && route.repeats.spend(travel, first):
			c.repeated++
		case again:
			c.single.addViolation("%s got %s again at %.1f s", sub.Name, s, time.Duration(d.time).Seconds())
		case s.Seq > highest || s.Outcome != history.OK: // an unanswered call may be read after the next one
		case overlapsAny(route.failovers, travel) || route.mayStayBehind(travel):
			c.overtaken++
		default:
			c.inOrder.addViolation("%s got %s after event %d, at %.1f s", sub.Name, s, highest,
				time.Duration(d.time).Seconds())
		}
		if !again {
			arrived[d.event], highest = d.time, max(highest, s.Seq)
		}
	}
	return arrived
}

// checkMissing counts the events that never arrived, and reports those that were exposed to no fault.
func (c *federationChecker) checkMissing(route linkRoute, sub Subscriber, due []int, arrived map[int]int64) {
	until, missing := history.Never, []int(nil)
	for _, event := range slices.Backward(due) {
		c.result.Expected++
		at, ok := arrived[event]
		lost := 1
		if ok {
			until, lost = at, 0 // a lost event was on its way until the next one arrived
		}
		s := c.run.Sent[event]
		switch crash, wipes := route.exposure(s, until); {
		case crash:
			c.exposed, c.lost.crash = c.exposed+1, c.lost.crash+lost
		case wipes != nil: // a taker has what was queued at the departure
			c.disks.add(s.Node, s.End, append(wipes, overlapping(route.departures, Span{s.Start, until})...), !ok)
		case ok:
			c.safe++
		default:
			c.safe, missing = c.safe+1, append(missing, event)
		}
	}
	if c.lost.unexplained += len(missing); missing != nil {
		last := c.run.Sent[missing[0]]
		c.lossless.addLoss(last.End, []string{sub.Name, last.Topic, last.Node},
			"%s never got %d events, from %s to %s", sub.Name, len(missing),
			c.run.Sent[missing[len(missing)-1]], last)
	}
}

// checkFlow reports a link that carried nothing for LinkLimit while no fault blocked it, or nothing new after the last
// fault.
func (c *federationChecker) checkFlow(route linkRoute, sub Subscriber, deliveries []delivery) {
	silent := func(s Span) {
		c.resumes.addTimeout(s, "%s got nothing new from %s between %.1f and %.1f s", sub.Name, route.sender,
			time.Duration(s.Start).Seconds(), time.Duration(s.End).Seconds())
	}
	for _, open := range gaps(route.blocked, Span{c.run.Sent[0].Start, c.end}) {
		last := open.Start
		for _, d := range deliveries {
			if d.time <= open.Start || d.time > open.End {
				continue
			}
			if last == open.Start {
				c.waits = append(c.waits, time.Duration(d.time-last))
			}
			if d.time-last > int64(LinkLimit) {
				silent(Span{last, d.time})
			}
			last = d.time
		}
		if open.End-last > int64(LinkLimit) {
			silent(Span{last, open.End})
		}
	}
	if !slices.ContainsFunc(deliveries, func(d delivery) bool { return c.run.Sent[d.event].Start > c.run.QuietFrom }) {
		silent(Span{c.run.QuietFrom, c.end})
	}
}

// gaps returns the parts of a period that the merged spans leave free.
func gaps(spans []Span, period Span) (free []Span) {
	for _, s := range append(slices.Clip(spans), Span{period.End, period.End}) {
		if end := min(s.Start, period.End); end > period.Start {
			free = append(free, Span{period.Start, end})
		}
		period.Start = max(period.Start, s.End)
	}
	return free
}

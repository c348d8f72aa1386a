package check

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"floe/scripts/suite/history"
)

// Publication is one event as its publisher sent it: one line of published.jsonl.
type Publication struct {
	// Publisher identifies a publisher's connection. Order is guaranteed only within one connection.
	Publisher string `json:"pub"`
	Seq       uint64 `json:"seq"`
	Topic     string `json:"topic"`
	Cost      int32  `json:"cost"`
	Node      string `json:"node"`
	// Mode is twoway or oneway.
	Mode string `json:"mode"`
	// Outcome is OK if the node is known to have accepted the event, Fail if it was never sent, and otherwise Info.
	Outcome history.Type `json:"t"`
	// Written is set for a oneway event that the publisher wrote to its connection without an error.
	Written bool `json:"written,omitempty"`
	// Start and End are in nanoseconds since the start of the run.
	Start int64 `json:"ns"`
	End   int64 `json:"end"`
}

// String names the event in a violation.
func (s Publication) String() string {
	return fmt.Sprintf("%s/%d (%s, %.1f s)", s.Publisher, s.Seq, s.Topic, time.Duration(s.Start).Seconds())
}

// EventDelivery is one delivery: one line of delivered.jsonl.
type EventDelivery struct {
	Time       int64  `json:"ns"`
	Subscriber string `json:"sub"`
	// Topic is the topic that the subscriber subscribed to. Origin is the topic of publication, from the payload.
	Topic     string `json:"topic"`
	Origin    string `json:"origin"`
	Publisher string `json:"pub"`
	Seq       uint64 `json:"seq"`
	// Cost is the cost in the payload, and Context is the cost in the request context.
	Cost    int32  `json:"cost"`
	Context string `json:"ctx"`
}

// Subscriber is a subscription that lasted for the entire run.
type Subscriber struct {
	Name    string `json:"name"`
	Topic   string `json:"topic"`
	Node    string `json:"node"`
	Ordered bool   `json:"ordered"`
	// Identity is the name by which floe knows the subscriber, if that is not Name. Several topics may share it.
	Identity string `json:"identity,omitempty"`
	// Halt is the longest time for which the subscriber delays a reply on purpose.
	Halt time.Duration `json:"halt_ns,omitempty"`
}

// EventRun is the input of Events. The links must not change during the run.
type EventRun struct {
	Links       map[string]int32 // cost by FROM>TO
	Subscribers []Subscriber
	Sent        []Publication
	Faults      []Fault
	// QuietFrom is when all faults were healed and all nodes were ready again, or 0 if that never happened. No event
	// accepted after it may be lost.
	QuietFrom int64
}

// EventResult holds the verdicts and statistics of Events.
type EventResult struct {
	Verdicts []Verdict `json:"-"`
	// Sent counts published events, and Accepted those that a node is known to have accepted.
	Sent     int `json:"sent"`
	Accepted int `json:"taken"`
	// Got counts deliveries, and Expected the deliveries that the accepted events should produce.
	Got      int `json:"deliveries"`
	Expected int `json:"expected"`
	// Delay is the delivery latency, separately for events sent before and after QuietFrom.
	Delay map[string]Latency `json:"delay"`
	// Lost counts missing deliveries of accepted events by the kind of fault that was near them, or "none".
	Lost map[string]int `json:"lost"`
	// LostAfterFaults counts missing deliveries of events sent after QuietFrom.
	LostAfterFaults int `json:"lost_without_fault"`
	// PerSecond counts the deliveries in each second of the run.
	PerSecond []int `json:"-"`
}

type eventID struct {
	publisher string
	seq       uint64
}

// Events checks that events arrive unchanged, at most once, in order, over at most one link and only if the link's cost
// allows, and that only a fault causes a loss. scan must call its argument for each delivery. A
// one-hour run has millions of deliveries, so only a few bytes of each are kept.
func Events(run EventRun, scan func(func(EventDelivery))) EventResult {
	c := newEventChecker(run)
	scan(c.deliver)
	for _, v := range []*Verdict{c.once, c.hops, c.costs, c.intact} {
		v.summarize(c.result.Got, "%d deliveries of %d events", c.result.Got, len(run.Sent))
	}
	c.checkOrder()
	c.checkLosses()
	c.computeDelays()
	for _, v := range []*Verdict{c.once, c.afterFaults, c.duringFaults, c.withinNode, c.ordered, c.hops, c.costs,
		c.intact} {
		c.result.Verdicts = append(c.result.Verdicts, *v)
	}
	return c.result
}

type eventChecker struct {
	// run has only the faults, and steps holds the planned steps.
	run    EventRun
	steps  []Fault
	result EventResult
	// sent and subscribers hold indexes into run.Sent and run.Subscribers.
	sent        map[eventID]int
	subscribers map[string]int
	// count is the number of deliveries by subscriber and event, capped at two.
	count    [][]uint8
	near     faultWindows
	arrivals map[stream][]delivery

	once, afterFaults, duringFaults, withinNode, ordered, hops, costs, intact *Verdict
}

// stream identifies the events from one publisher connection to one subscriber.
type stream struct{ subscriber, publisher string }

// delivery is the arrival time of an event, which is identified by its index in EventRun.Sent.
type delivery struct {
	time  int64
	event int
}

func newEventChecker(run EventRun) *eventChecker {
	steps, faults := splitPlanned(run.Faults)
	run.Faults = faults

	c := &eventChecker{run: run, steps: steps, sent: map[eventID]int{}, subscribers: map[string]int{},
		arrivals:     map[stream][]delivery{},
		once:         newVerdict(EventsOnce),
		afterFaults:  newVerdict(EventsAfterFaults),
		ordered:      newVerdict(EventsOrdered),
		hops:         newVerdict(EventsOneLink),
		costs:        newVerdict(EventsLinkCost),
		intact:       newVerdict(EventsUnchanged),
		duringFaults: newVerdict(EventsDuringFaults),
		withinNode:   newVerdict(EventsWithinNode),
		near:         newFaultWindows(run.Faults),
		result:       EventResult{Lost: map[string]int{}, Delay: map[string]Latency{}, Sent: len(run.Sent)},
	}
	for i, s := range run.Sent {
		c.sent[eventID{s.Publisher, s.Seq}] = i
	}
	for i, s := range run.Subscribers {
		c.subscribers[s.Name] = i
		c.count = append(c.count, make([]uint8, len(run.Sent)))
	}
	return c
}

// deliver checks and records one delivery.
func (c *eventChecker) deliver(g EventDelivery) {
	second := int(g.Time / int64(time.Second))
	for len(c.result.PerSecond) <= second {
		c.result.PerSecond = append(c.result.PerSecond, 0)
	}
	c.result.PerSecond[second]++
	c.result.Got++
	c.checkPath(g)
	event, sent := c.sent[eventID{g.Publisher, g.Seq}]
	sub, subscribed := c.subscribers[g.Subscriber]
	if !sent || !subscribed {
		c.intact.addViolation("%s got %s, but the event or the subscriber is unknown",
			g.Subscriber, g.describe())
		return
	}
	c.checkContent(g, c.run.Sent[event])
	if c.count[sub][event] == 1 {
		c.once.addViolation("%s got %s of %s more than once", g.Subscriber, g.describe(), g.Origin)
	}
	c.count[sub][event] = min(c.count[sub][event]+1, 2)
	k := stream{g.Subscriber, g.Publisher}
	c.arrivals[k] = append(c.arrivals[k], delivery{g.Time, event})
}

// checkPath checks that an event was delivered on its own topic, or over one link whose cost allows it.
func (c *eventChecker) checkPath(g EventDelivery) {
	if g.Topic == g.Origin {
		return
	}
	cost, linked := c.run.Links[g.Origin+">"+g.Topic]
	if !linked {
		c.hops.addLoss(g.Time, []string{g.Subscriber, g.Origin},
			"%s on %s got %s published on %s, which is not linked to that topic",
			g.Subscriber, g.Topic, g.describe(), g.Origin)
		return
	}
	if !costAllows(cost, g.Cost) {
		c.costs.addViolation("%s got %s of cost %d over link %s>%s of cost %d",
			g.Subscriber, g.describe(), g.Cost, g.Origin, g.Topic, cost)
	}
}

// costAllows reports whether a link forwards an event. It deliberately reimplements floe's cost rule.
func costAllows(link, event int32) bool {
	if link == 0 {
		return true
	}
	return event <= link
}

// checkContent compares a delivery with the event that was sent.
func (c *eventChecker) checkContent(g EventDelivery, s Publication) {
	switch {
	case s.Topic != g.Origin || s.Cost != g.Cost:
		c.intact.addViolation("%s got %s as %s cost %d, want %s cost %d",
			g.Subscriber, g.describe(), g.Origin, g.Cost, s.Topic, s.Cost)
	case g.Context != fmt.Sprint(s.Cost) && (g.Context != "" || s.Cost != 0): // the context may omit a cost of 0
		c.intact.addViolation("%s got %s with context cost %q, want %d",
			g.Subscriber, g.describe(), g.Context, s.Cost)
	}
}

// checkOrder checks that ordered subscribers receive increasing sequence numbers per publisher and topic. Gaps are
// allowed. Deliveries are sorted by arrival time rather than file order, because two connections may deliver
// concurrently after a partition.
func (c *eventChecker) checkOrder() {
	checked, streams := 0, 0
	for k, deliveries := range c.arrivals {
		if !c.run.Subscribers[c.subscribers[k.subscriber]].Ordered {
			continue
		}
		slices.SortStableFunc(deliveries, func(a, b delivery) int { return cmp.Compare(a.time, b.time) })
		last := map[string]uint64{}
		for _, d := range deliveries {
			s := &c.run.Sent[d.event]
			if s.Seq < last[s.Topic] {
				c.ordered.addViolation("%s got event %s after %d",
					k.subscriber, s, last[s.Topic])
			}
			last[s.Topic] = max(last[s.Topic], s.Seq)
		}
		checked, streams = checked+len(deliveries), streams+len(last)
	}
	c.ordered.summarize(checked, "%d deliveries between %d pairs of publisher and subscriber", checked, streams)
}

// checkLosses counts the missing deliveries of accepted events, and reports those that no fault excuses.
func (c *eventChecker) checkLosses() {
	afterFaults, duringFaults, withinNode := 0, 0, 0
	var lost lossCounts
	for event, s := range c.run.Sent {
		if !c.isAccepted(s) {
			continue
		}
		c.result.Accepted++
		faultFree := c.run.QuietFrom > 0 && s.Start >= c.run.QuietFrom
		for i, sub := range c.run.Subscribers {
			if !c.expects(sub, s) {
				continue
			}
			c.result.Expected++
			arrived := c.count[i][event] > 0
			verdict := (*Verdict)(nil)
			switch {
			case faultFree:
				afterFaults++
			case c.near.noFault(s, sub):
				duringFaults++
				verdict = c.duringFaults
			case c.near.onlyNetworkFault(s, sub):
				withinNode++
				verdict = c.withinNode
			}
			if arrived {
				continue
			}
			c.result.Lost[c.lossCause(s, sub)]++
			if faultFree {
				c.result.LostAfterFaults++
				verdict = c.afterFaults
			}
			if verdict == nil || !faultFree && c.mayHaveBeenQueued(s, sub) {
				c.countExcused(&lost, s, sub)
				continue
			}
			if !faultFree && isNearAny(c.steps, Span{s.Start, s.End}) {
				lost.planned++
			} else {
				lost.unexplained++
			}
			verdict.addLoss(s.Start, []string{cmp.Or(sub.Identity, sub.Name), s.Node},
				"%s on %s never got event %s/%d of %s, cost %d, published %s through %s at %.1f s",
				sub.Name, sub.Topic, s.Publisher, s.Seq, s.Topic, s.Cost, s.Mode, s.Node, time.Duration(s.Start).Seconds())
		}
	}
	if afterFaults == 0 {
		var publishing Span
		for _, s := range c.run.Sent {
			publishing.End = max(publishing.End, s.Start)
		}
		publishing.Start = min(c.run.QuietFrom, publishing.End)
		c.afterFaults.addTimeout(publishing, "no event was accepted after the faults were over")
	}
	crashes := crashLoss(lost.crash, c.crashLimit(&lost))
	excused := []Loss{crashes, spoolLoss(lost.spool, lost.spoolLimit), connectionLoss(lost)}
	c.duringFaults.enforce(excused...)
	c.duringFaults.Losses = lossesOf("events", c.result.Expected,
		append(excused, plannedLoss(lost.planned), unexplainedLoss(lost.unexplained))...)
	c.afterFaults.summarize(afterFaults, "%d deliveries expected after the faults", afterFaults)
	c.duringFaults.summarize(duringFaults, "%d deliveries expected with no fault near their nodes", duringFaults)
	c.withinNode.summarize(withinNode, "%d deliveries expected within a node that had such a fault", withinNode)
}

// isAccepted reports whether an event counts as accepted by its node. In a planned step, a node closes its connections
// gracefully, so it must read the oneway events that no later call has confirmed.
func (c *eventChecker) isAccepted(s Publication) bool {
	if s.Outcome == history.OK {
		return true
	}
	return s.Written && slices.ContainsFunc(c.steps, func(step Fault) bool {
		return step.affects(s.Node) && Span{step.Start, step.End}.overlaps(Span{s.Start, s.End})
	})
}

// The keys of EventResult.Delay.
const phaseDuring, phaseAfter = "during faults", "after them"

// computeDelays computes the delivery latencies.
func (c *eventChecker) computeDelays() {
	all := map[string][]time.Duration{}
	for _, deliveries := range c.arrivals {
		for _, d := range deliveries {
			start, phase := c.run.Sent[d.event].Start, phaseDuring
			if c.run.QuietFrom > 0 && start >= c.run.QuietFrom {
				phase = phaseAfter
			}
			all[phase] = append(all[phase], time.Duration(d.time-start))
		}
	}
	for phase, list := range all {
		c.result.Delay[phase] = NewLatency(list)
	}
	c.duringFaults.setTiming("delivery during the faults", c.result.Delay[phaseDuring])
	c.afterFaults.setTiming("delivery after the faults", c.result.Delay[phaseAfter])
}

// expects reports whether sub should receive the event.
func (c *eventChecker) expects(sub Subscriber, s Publication) bool {
	if sub.Topic == s.Topic {
		return true
	}
	cost, linked := c.run.Links[s.Topic+">"+sub.Topic]
	return linked && costAllows(cost, s.Cost)
}

// causeMargin is how long before or after a fault a loss is attributed to it in EventResult.Lost.
const causeMargin = 2_000_000_000

// lossCause returns the kind of fault that affected the publisher's or the subscriber's node around the time of an
// event. If there is none, it returns a later exit of the publisher's node, where the event may have been queued.
func (c *eventChecker) lossCause(s Publication, sub Subscriber) string {
	backlog := "none"
	for _, f := range slices.Concat(c.run.Faults, c.steps) {
		if s.Start > f.End+causeMargin || !slices.Contains(f.Nodes, s.Node) && !slices.Contains(f.Nodes, sub.Node) {
			continue
		}
		if s.End >= f.Start-causeMargin {
			return f.Kind
		}
		if f.has(Restarts) && slices.Contains(f.Nodes, s.Node) {
			backlog = f.Kind + ", later"
		}
	}
	return backlog
}

// describe names the event and the time of its arrival. The name of a publisher begins with its node.
func (g EventDelivery) describe() string {
	return fmt.Sprintf("event %s/%d (at %.1f s)", g.Publisher, g.Seq, secondsAt(g.Time))
}

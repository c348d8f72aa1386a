package check

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"floe/scripts/suite/history"
)

// DurableTopic is the topic of the durable workload in each cluster.
const DurableTopic = "durable"

// DurableRecord is one line of durable.jsonl: a delivery or a declaration if it has a subscriber, and otherwise a publish
// call. Each publisher numbers its events from 1.
type DurableRecord struct {
	Publisher    string `json:"pub"`
	Seq          int    `json:"seq"`
	Node         string `json:"node,omitempty"`
	Acknowledged bool   `json:"ack,omitempty"`
	// Receipt is set if the publisher asked for a receipt, and NoResponders if it got that response instead.
	Receipt      bool   `json:"receipt,omitempty"`
	NoResponders bool   `json:"no_responders,omitempty"`
	Subscriber   string `json:"sub,omitempty"`
	// ID is the context entry or header floe.id.
	ID string `json:"id,omitempty"`
	// Declared marks the time from which all nodes know the group that Subscriber names.
	Declared bool `json:"declared,omitempty"`
	// Refused is set if a worker called Nak, and Plain if the event had no reply subject.
	Refused bool `json:"refused,omitempty"`
	Plain   bool `json:"plain,omitempty"`
	// Result is set if a worker of the second step got the result of the event.
	Result bool `json:"result,omitempty"`
	Span
}

// String names the event in a violation.
func (r DurableRecord) String() string {
	return fmt.Sprintf("%s/%d at %.2f s", r.Publisher, r.Seq, time.Duration(r.End).Seconds())
}

// DurableSubscriber is a subscriber that is due all events of all clusters.
type DurableSubscriber struct {
	Name    string `json:"name"`
	Site    string `json:"site"`
	Ordered bool   `json:"ordered"`
	// Crashes is set if the subscriber hangs and breaks its connections every few seconds.
	Crashes bool `json:"crashes"`
	// Group is set for a durable queue group. It is due the events that were published after its declaration.
	Group bool `json:"group,omitempty"`
	// Pipeline is set for a group whose workers publish a result for a second step before they acknowledge an event.
	Pipeline bool `json:"pipeline,omitempty"`
}

// DurableRun is the input of [Durable].
type DurableRun struct {
	Subscribers []DurableSubscriber
	// Sites holds the nodes of each cluster.
	Sites  map[string][]string
	Faults []Fault
	// Ops shows the nodes' queues, and when the members workload deleted the data of its node.
	Ops []history.Op
}

// Durable checks that acknowledged events arrive at least once. It calls scan twice, to read the records in the order
// in which they were written. The result has the verdicts and the counts of events.
func Durable(run DurableRun, scan func(func(DurableRecord))) EventResult {
	c := durableChecker{DurableRun: run, ice: newDurableTally(DurableNoLoss, DurableRepeats),
		groups: newDurableTally(GroupNoLoss, GroupRepeats), declared: map[string]int64{},
		inOrder: newVerdict(DurableOrdered), refusals: newVerdict(ReceiptRefusals),
		sent: map[string][]DurableRecord{}, ids: map[string]bool{},
		streams: map[stream]*durableStream{}}
	c.Faults = slices.Concat(run.Faults, spareWipes(run.Ops))
	c.disks = newDiskLosses(run.Ops, run.Faults, largestGroup(run.Subscribers, func(s DurableSubscriber) string { return s.Site }),
		DurableTopic)
	scan(func(r DurableRecord) {
		if r.Declared {
			c.declared[r.Subscriber] = r.End
		}
		if r.Subscriber == "" {
			c.sent[r.Publisher] = append(c.sent[r.Publisher], r)
			if c.result.Sent++; r.Acknowledged {
				c.result.Accepted++
			}
		}
	})
	var all []*durableStream
	for _, publisher := range sortedKeys(c.sent) {
		if !slices.ContainsFunc(c.sent[publisher], func(r DurableRecord) bool { return r.Acknowledged }) {
			c.ice.lossless.addViolation("no event of %s was acknowledged", publisher)
		}
		for _, sub := range run.Subscribers {
			s := c.newStream(sub, c.sent[publisher])
			c.streams[stream{sub.Name, publisher}], all = s, append(all, s)
		}
	}
	pipelines := newPipelineChecker(run.Subscribers, c.Faults)
	scan(func(r DurableRecord) {
		if r.Subscriber == "" || r.Declared {
			return
		}
		pipelines.observe(r)
		if !r.Result {
			c.deliver(r)
		}
	})
	for _, s := range all {
		c.checkMissing(s)
		pipelines.checkMissing(s)
	}
	c.ice.summarize(c.result.Accepted)
	c.groups.summarize(c.result.Accepted)
	// The reports on queues do not tell groups from subscribers, so one bound covers both.
	c.ice.lossless.Losses = lossesOf("durable", c.result.Expected, c.disks.judge(c.ice.lossless), unexplainedLoss(c.lost.unexplained))
	c.inOrder.summarize(c.ordered, "%d deliveries; %d overtaken after a node failed or left", c.ordered, c.overtaken)
	c.result.Verdicts = []Verdict{*c.ice.lossless, *c.ice.repeats, *c.inOrder}
	if len(c.declared) > 0 {
		c.result.Verdicts = append(c.result.Verdicts, *c.groups.lossless, *c.groups.repeats)
	}
	c.result.Verdicts = slices.Concat(c.result.Verdicts, pipelines.verdicts(), c.receiptVerdicts())
	c.result.LostAfterFaults = c.lost.unexplained
	return c.result
}

// receiptVerdicts returns none if no publisher asked for receipts. An event with a receipt counts as acknowledged.
func (c *durableChecker) receiptVerdicts() []Verdict {
	requests, refused := 0, 0
	for _, calls := range c.sent {
		for _, r := range calls {
			if r.Receipt {
				requests++
			}
			if r.NoResponders {
				refused++
			}
		}
	}
	if requests == 0 {
		return nil
	}
	c.refusals.summarize(refused, "%d of %d requests for a receipt were refused", refused, requests)
	return []Verdict{*c.refusals}
}

// durableTally holds the verdicts and counts of one kind of receiver.
type durableTally struct {
	lossless, repeats *Verdict
	// safe counts the expected deliveries that were exposed to no lost disk.
	expected, safe, got, repeated int
}

func newDurableTally(lossless, repeats ID) *durableTally {
	return &durableTally{lossless: newVerdict(lossless), repeats: newVerdict(repeats)}
}

func (t *durableTally) summarize(accepted int) {
	t.lossless.summarize(t.safe, "%d acknowledged events; %d of their %d deliveries were exposed to no lost disk",
		accepted, t.safe, t.expected)
	t.repeats.summarize(t.got, "%d deliveries, of which %d were repeats", t.got, t.repeated)
}

type durableChecker struct {
	DurableRun
	ice, groups       *durableTally
	inOrder, refusals *Verdict
	// declared holds the time of each group's declaration.
	declared map[string]int64
	// sent holds the calls of each publisher. An event gets its ID from its first delivery.
	sent    map[string][]DurableRecord
	ids     map[string]bool
	streams map[stream]*durableStream

	result             EventResult
	lost               lossCounts
	disks              *diskLosses
	ordered, overtaken int
}

// durableStream is the way from one publisher to one subscriber.
type durableStream struct {
	DurableSubscriber
	tally *durableTally
	// since is the time from which published events are due.
	since int64
	route linkRoute
	// wipes holds the periods in which a node on the way lost its disk, and otherWipes those of any other node.
	wipes, otherWipes []Span

	sent []DurableRecord
	// arrived holds the time of each event's first arrival, or 0.
	arrived []int64
	// latest and highest are numbers of acknowledged events that have arrived.
	latest, highest int
}

func (c *durableChecker) newStream(sub DurableSubscriber, sent []DurableRecord) *durableStream {
	node := sent[0].Node
	s := &durableStream{DurableSubscriber: sub, tally: c.ice, sent: sent, arrived: make([]int64, len(sent))}
	if sub.Group {
		s.tally = c.groups
		s.since = cmp.Or(c.declared[sub.Name], history.Never)
	}
	var here, there []string
	for name, nodes := range c.Sites {
		if slices.Contains(nodes, node) {
			here = nodes
		} else if name == sub.Site {
			there = nodes
		}
	}
	s.route = newLinkRoute(node, 0, here, there, c.Faults, nil)
	for _, f := range c.Faults {
		switch span := (Span{f.Start, f.End}); {
		case !f.LosesDisk():
		case f.affects(node) || slices.ContainsFunc(there, f.affects):
			s.wipes = append(s.wipes, span)
		default:
			s.otherWipes = append(s.otherWipes, span)
		}
	}
	return s
}

func (c *durableChecker) deliver(r DurableRecord) {
	c.result.countDelivery(r.End)
	s := c.streams[stream{r.Subscriber, r.Publisher}]
	if s == nil || r.Seq < 1 || r.Seq > len(s.sent) {
		c.ice.repeats.addViolation("%s got %s, which was never sent", r.Subscriber, r)
		return
	}
	sent, again := &s.sent[r.Seq-1], s.arrived[r.Seq-1] != 0
	if sent.ID == "" && !c.ids[r.ID] {
		sent.ID, c.ids[r.ID] = r.ID, true
	}
	if r.ID == "" || r.ID != sent.ID {
		s.tally.repeats.addViolation("%s got %s with the floe.id %q, which is not its own", s.Name, r, r.ID)
	}
	if sent.NoResponders {
		c.refusals.addViolation("%s got %s, although its publisher got \"no responders\"", s.Name, r)
	}
	if r.Plain {
		s.tally.repeats.addViolation("%s got %s without a reply subject", s.Name, r)
	}
	s.tally.got++
	near := func(f Fault) bool { return failover(f).overlaps(Span{sent.Start, r.End}) }
	if again {
		s.tally.repeated++
		if !s.Crashes && !slices.ContainsFunc(c.Faults, near) {
			s.tally.repeats.addViolation("%s got %s again without a fault", s.Name, r)
		}
	} else if !r.Refused {
		s.arrived[r.Seq-1] = r.End
	}
	if s.Ordered && sent.Acknowledged { // an unanswered call may be read after the next one
		c.checkOrder(s, r, again)
	}
}

// checkOrder reports an event that first arrives after a later one, and a repeat that is not followed by its successors.
func (c *durableChecker) checkOrder(s *durableStream, r DurableRecord, again bool) {
	c.ordered++
	late, oldest := !again && r.Seq < s.highest, r.Seq
	skips := s.latest < r.Seq && slices.ContainsFunc(s.sent[s.latest:r.Seq-1], func(e DurableRecord) bool {
		return e.Acknowledged && s.arrived[e.Seq-1] != 0
	})
	if skips && !late {
		oldest = s.latest
	}
	travel := Span{s.sent[oldest-1].Start, r.End}
	switch moved := overlapsAny(s.route.departures, travel); {
	case !late && !skips:
	case overlapsAny(s.route.failovers, travel) || overlapsAny(s.wipes, travel),
		moved && !late, s.route.mayStayBehind(travel): // two nodes had parts of the backlog
		if late {
			c.overtaken++
		}
	default:
		c.inOrder.addViolation("%s got %s after event %d; the highest was %d", s.Name, r, s.latest, s.highest)
	}
	s.latest, s.highest = r.Seq, max(s.highest, r.Seq)
}

func (c *durableChecker) checkMissing(s *durableStream) {
	until, missing := history.Never, []DurableRecord(nil)
	for i, sent := range slices.Backward(s.sent) {
		if !sent.Acknowledged || sent.Start < s.since {
			continue
		}
		c.result.Expected++
		s.tally.expected++
		lost := s.arrived[i] == 0
		if !lost {
			until = s.arrived[i] // a lost event was on its way until the next one arrived
		} else if s.Group {
			until = history.Never // later events pass one that a worker holds
		}
		travel := Span{sent.Start, until}
		if lost {
			travel = s.route.pending(travel)
		}
		hazards := overlapping(s.wipes, travel)
		if hazards != nil || overlapsAny(s.otherWipes, travel) { // a taker has what was queued at the departure
			hazards = append(hazards, overlapping(s.route.departures, travel)...)
		}
		if hazards != nil {
			c.disks.add(sent.Node, sent.End, hazards, lost)
			continue
		}
		s.tally.safe++
		if lost {
			missing = append(missing, sent)
		}
	}
	if c.lost.unexplained += len(missing); missing != nil {
		s.tally.lossless.addLoss(missing[0].End, []string{s.Name, missing[0].Node},
			"%s never got %d acknowledged events, from %s to %s", s.Name, len(missing),
			missing[len(missing)-1], missing[0])
	}
}

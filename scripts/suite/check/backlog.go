package check

import (
	"slices"
	"time"

	"floe/scripts/suite/history"
)

// BacklogRecord is one line of backlogs.jsonl. Each node has its own topic, whose events are numbered from 1.
type BacklogRecord struct {
	Kind       BacklogKind `json:"kind"`
	Node       string      `json:"node,omitempty"`
	Subscriber string      `json:"sub,omitempty"`
	// First and Last are the numbers of a series of consecutive events.
	First int `json:"first,omitempty"`
	Last  int `json:"last,omitempty"`
	Span
}

// BacklogTopic, followed by a node's name, is the topic of that node.
const BacklogTopic = "backlog-"

// BacklogKind is the kind of a [BacklogRecord].
type BacklogKind string

// The kinds of record.
const (
	Accepted    BacklogKind = "accepted"    // the node read the events within the span
	Unconfirmed BacklogKind = "unconfirmed" // the node may have read the events, at any later time
	Received    BacklogKind = "received"    // the events reached the subscriber within the span; 0 is an altered event
	Stalled     BacklogKind = "stalled"     // the subscriber replied to no event
	Unreachable BacklogKind = "unreachable" // the subscriber refused new connections
	SlowSync    BacklogKind = "slow-sync"   // a sync on the test machine's disk was slow
)

// BacklogRun is the input of [Backlogs].
type BacklogRun struct {
	Records []BacklogRecord
	// Subscribers names the subscribers that each node's topic has.
	Subscribers []string
	Faults      []Fault
	// Ops contains the status polls, which reveal the nodes' queues and stalls of the machine.
	Ops []history.Op
	// OtherRelease is set if nodes ran a release that may lose all backlogs in a crash.
	OtherRelease bool
}

// Backlogs checks what reaches subscribers that had a backlog when its node crashed. Events must arrive once and in
// order, and only the losses that docs/use/delivery.md lists under "Crashes" are allowed.
func Backlogs(run BacklogRun) []Verdict {
	c := backlogChecker{
		resting:  newVerdict(BacklogAtRest),
		draining: newVerdict(BacklogInDelivery),
		handed:   newVerdict(BacklogHandedOver),
		once:     newVerdict(BacklogOnce),
		disks:    newDiskLosses(run.Ops, run.Faults, 1, BacklogTopic),
	}
	machine, everywhere := stalls(run.Ops, 0), slices.Concat(run.Faults, spareWipes(run.Ops))
	byNode := map[string][]BacklogRecord{}
	var nodes []string
	for _, r := range run.Records {
		if r.Kind == SlowSync {
			machine = append(machine, r.Span)
			continue
		}
		if byNode[r.Node] == nil {
			nodes = append(nodes, r.Node)
		}
		byNode[r.Node] = append(byNode[r.Node], r)
	}
	for _, node := range nodes {
		topic := newBacklogTopic(node, byNode[node], run, machine)
		for _, name := range run.Subscribers {
			s := newBacklogSubscriber(topic, name, byNode[node])
			s.findHandovers()
			c.checkArrivals(s)
			if !run.OtherRelease {
				c.checkGaps(s)
				c.checkHandovers(s, everywhere)
				c.countCases(s)
			}
		}
	}
	c.resting.summarize(c.rested.backlogs, "%d backlogs at a crash, %d events had to survive",
		c.rested.backlogs, c.rested.events)
	c.draining.summarize(c.drained.backlogs, "%d backlogs of %d events at a crash; the largest loss was %d",
		c.drained.backlogs, c.drained.events, c.largestLoss)
	c.draining.Losses = lossesOf("backlogs", c.expected, crashLoss(c.lost.crash, c.crashLimit),
		c.disks.judge(c.resting), unexplainedLoss(c.lost.unexplained), plannedLoss(c.lost.planned))
	c.once.summarize(c.deliveries, "%d deliveries", c.deliveries)
	c.handed.summarize(c.moved.backlogs, "%d backlogs of %d events at a departure", c.moved.backlogs, c.moved.events)
	return []Verdict{*c.resting, *c.draining, *c.once, *c.handed}
}

type backlogChecker struct {
	resting, draining, once, handed *Verdict
	// rested, drained and moved count the backlogs whose complete loss would have been a violation.
	rested, drained, moved            struct{ backlogs, events int }
	expected, deliveries, largestLoss int
	lost                              lossCounts
	disks                             *diskLosses
	// crashLimit is the number of deliveries that the crashes were allowed to lose.
	crashLimit int
}

// backlogTopic holds what was published through one node, and what happened to that node.
type backlogTopic struct {
	nodeCrashes
	node string
	// lapses is the result of orderLapses.
	lapses []Span
	// events holds the batch of each event, by its number. It is nil for a number that was never published.
	events []*batch
}

// batch is a series of events that were published together.
type batch struct {
	BacklogRecord
	// durable is set if the events were accepted, and too long before every crash to be lost for that reason.
	durable bool
	// ordered is set if the events were accepted by the process that has the node's backlog.
	ordered bool
}

func newBacklogTopic(node string, records []BacklogRecord, run BacklogRun, machine []Span) *backlogTopic {
	t := &backlogTopic{node: node, nodeCrashes: crashesOf(node, run.Faults, machine)}
	t.lapses = orderLapses(node, run.Faults, func(f Fault) bool { return run.mayHoldBacklogOf(node, f) })
	for _, r := range records {
		if r.Kind != Accepted && r.Kind != Unconfirmed {
			continue
		}
		b := &batch{BacklogRecord: r}
		if r.Kind == Accepted {
			b.durable, b.ordered = !t.unsynced(r.Span), !overlapsAny(t.outdated, r.Span)
		}
		t.events = append(t.events, make([]*batch, max(0, r.Last+1-len(t.events)))...)
		for number := r.First; number <= r.Last; number++ {
			t.events[number] = b
		}
	}
	return t
}

// backlogSubscriber holds what one subscriber did and received.
type backlogSubscriber struct {
	*backlogTopic
	name            string
	receipts, stops []BacklogRecord
	// arrivals holds the receipt of each event, by its number, or nil if the event never arrived.
	arrivals  []*BacklogRecord
	handovers []handover
}

func newBacklogSubscriber(t *backlogTopic, name string, records []BacklogRecord) *backlogSubscriber {
	s := &backlogSubscriber{backlogTopic: t, name: name, arrivals: make([]*BacklogRecord, len(t.events))}
	for _, r := range records {
		switch {
		case r.Subscriber != name:
		case r.Kind == Received:
			s.receipts = append(s.receipts, r)
		default:
			s.stops = append(s.stops, r)
		}
	}
	return s
}

// checkArrivals fills s.arrivals, and reports unknown, repeated and reordered events.
func (c *backlogChecker) checkArrivals(s *backlogSubscriber) {
	highest := 0
	for i, r := range s.receipts {
		unknown, repeated, late := 0, 0, 0
		for number := r.First; number <= r.Last; number++ {
			c.deliveries++
			switch {
			case number >= len(s.events) || s.events[number] == nil:
				unknown++
				continue
			case s.arrivals[number] != nil:
				repeated++
				continue
			case number < highest && s.mayBeOvertaken(number, r.End):
			case s.events[number].ordered && number < highest:
				late++
			case s.events[number].ordered:
				highest = number
			}
			s.arrivals[number] = &s.receipts[i]
		}
		if unknown+repeated+late > 0 {
			c.once.addViolation("%s got events %d to %d from %s at %.1f s: %d again, %d out of order, %d unknown",
				s.name, r.First, r.Last, s.node, time.Duration(r.Start).Seconds(), repeated, late, unknown)
		}
	}
}

// checkGaps reports each series of missing events that is longer than the crashes during it allow.
func (c *backlogChecker) checkGaps(s *backlogSubscriber) {
	allowed := make([]int, len(s.crashes))
	for i := range s.crashes {
		allowed[i] = s.allowedLoss(i)
		c.crashLimit += min(allowed[i], s.backlogAt(s.crashes[i].Start))
	}
	var missing []int
	since := int64(0)
	for number, b := range s.events {
		if b != nil && b.Kind == Accepted {
			c.expected++
		}
		if b != nil && b.Kind == Accepted && !b.durable {
			c.crashLimit++
			if s.arrivals[number] == nil {
				c.lost.crash++
			}
		}
		switch r := s.arrivals[number]; {
		case s.wasHandedOver(number):
		case r == nil && b != nil && b.durable:
			missing = append(missing, number)
		case r != nil && b.ordered:
			if wipes := overlapping(s.wipes, Span{b.Start, r.End}); wipes != nil {
				c.disks.add(s.node, b.End, wipes, false)
			}
			c.checkGap(s, missing, Span{since, r.End}, allowed)
			missing, since = missing[:0], r.Start
		}
	}
	c.checkGap(s, missing, Span{since, history.Never}, allowed)
}

// checkGap judges the events that are missing between two arrivals, and deducts them from what each crash may lose.
func (c *backlogChecker) checkGap(s *backlogSubscriber, missing []int, between Span, allowed []int) {
	between.Start -= int64(time.Second) // an event that was sent just before a crash may be read after it
	crashed := 0
	for i, crash := range s.crashes {
		if crash.overlaps(between) {
			crashed += allowed[i]
		}
	}
	missing = slices.DeleteFunc(missing, func(number int) bool {
		wipes := overlapping(s.wipes, Span{s.events[number].Start, between.End})
		if wipes != nil {
			c.addWiped(s.events[number], wipes, &crashed)
		}
		return wipes != nil
	})
	if len(missing) == 0 {
		return
	}
	verdict, excess := c.resting, len(missing)
	for i, crash := range s.crashes {
		if allowed[i] > 0 && crash.overlaps(between) {
			n := min(excess, allowed[i])
			verdict, excess, allowed[i] = c.draining, excess-n, allowed[i]-n
			c.largestLoss, c.lost.crash = max(c.largestLoss, n), c.lost.crash+n
		}
	}
	if excess > 0 {
		c.lost.unexplained += excess
		first, last := missing[0], missing[len(missing)-1]
		verdict.addLoss(s.events[last].End, []string{s.name, s.node},
			"%s never got %d of events %d to %d, accepted by %s from %.2f to %.2f s; %d may be lost",
			s.name, len(missing), first, last, s.node, time.Duration(s.events[first].Start).Seconds(),
			time.Duration(s.events[last].End).Seconds(), len(missing)-excess)
	}
}

// addWiped counts an event that may have been lost with a disk. crashed is how many more a crash may have lost first.
func (c *backlogChecker) addWiped(b *batch, hazards []Span, crashed *int) {
	if *crashed > 0 {
		hazards, *crashed = nil, *crashed-1
	}
	c.disks.add(b.Node, b.End, hazards, true)
}

// allowedLoss returns how many events crash i may lose because the subscriber was being served.
func (s *backlogSubscriber) allowedLoss(i int) int {
	if s.atRest(i) {
		return 0
	}
	return s.servedLoss(s.crashes[i])
}

// servedLoss returns what a crash may cost a subscriber that is being served. A node judges by the rate at its latest
// sync, so the faster of two periods counts.
func (s *backlogSubscriber) servedLoss(crash Span) int {
	synced := s.before(crash.Start, spoolSync)
	return inFlight + max(s.receivedIn(Span{s.before(crash.Start, servedTime), crash.End}),
		s.receivedIn(Span{s.before(synced, servedTime), synced}))
}

// atRest reports whether the subscriber was stalled or unreachable at crash i, and had been for restTime.
func (s *backlogSubscriber) atRest(i int) bool {
	rest := Span{s.before(s.crashes[i].Start, restTime), s.crashes[i].End}
	started := int64(0)
	if i > 0 {
		started = s.crashes[i-1].End
	}
	return s.receivedIn(rest) == 0 && slices.ContainsFunc(s.stops, func(stop BacklogRecord) bool {
		// A process learns of a stall only once it has sent an event.
		known := stop.Kind == Unreachable || s.receivedIn(Span{max(started, stop.Start), rest.End}) > 0
		return known && stop.Start <= max(0, rest.Start) && stop.End >= rest.End
	})
}

func (s *backlogSubscriber) receivedIn(span Span) (events int) {
	for _, r := range s.receipts {
		if r.overlaps(span) {
			events += r.Last - r.First + 1
		}
	}
	return events
}

// countCases counts the crashes that put the bound to the test: those with a backlog well above the allowed loss.
func (c *backlogChecker) countCases(s *backlogSubscriber) {
	for i, crash := range s.crashes {
		backlog := s.backlogAt(crash.Start)
		switch {
		case s.atRest(i) && backlog > largeBacklog:
			c.rested.backlogs, c.rested.events = c.rested.backlogs+1, c.rested.events+backlog
		case backlog > max(largeBacklog, 2*s.allowedLoss(i)) &&
			s.receivedIn(Span{s.before(crash.Start, time.Second), crash.Start}) > 1:
			c.drained.backlogs, c.drained.events = c.drained.backlogs+1, c.drained.events+backlog
		}
	}
}

// backlogAt counts the events that waited at the given time, and whose loss no fault would excuse.
func (s *backlogSubscriber) backlogAt(at int64) (events int) {
	due := history.Never
	for number := len(s.events) - 1; number > 0; number-- {
		b, r := s.events[number], s.arrivals[number]
		if r != nil && r.Start < at {
			break
		}
		if r != nil {
			due = r.End
		}
		if b != nil && b.durable && b.End < at && !overlapsAny(s.wipes, Span{b.Start, due}) {
			events++
		}
	}
	return events
}

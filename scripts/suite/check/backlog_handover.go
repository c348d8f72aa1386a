package check

import (
	"slices"
	"time"

	"floe/scripts/suite/history"
)

// handover is the backlog that a subscriber had when its node departed. Those events then wait on an unknown member,
// so a fault of any node may hit them.
type handover struct {
	Span
	first, last int
	// since is when the event before first arrived.
	since int64
}

// isPlannedAs reports whether f is the departure, and a planned step.
func (h handover) isPlannedAs(f Fault) bool { return f.Planned && f.Start == h.Start }

// maxDrainTime is how long after a hand-over its events may still wait. Each subscriber catches up once a minute.
const maxDrainTime = 3 * time.Minute

// findHandovers sets s.handovers, whose ranges do not overlap.
func (s *backlogSubscriber) findHandovers() {
	next := 1
	for _, departure := range s.departures {
		h := handover{Span: departure, first: next}
		for _, r := range s.receipts {
			if r.End < h.Start && r.Last >= h.first {
				h.first, h.since = r.Last+1, r.Start
			}
		}
		for number, b := range s.events {
			if b != nil && b.Start <= h.End {
				h.last = number
			}
		}
		if h.first <= h.last {
			s.handovers, next = append(s.handovers, h), h.last+1
		}
	}
}

func (s *backlogSubscriber) wasHandedOver(number int) bool {
	return slices.ContainsFunc(s.handovers, func(h handover) bool { return h.first <= number && number <= h.last })
}

// orderPatience is how long a node holds newer events for a taker that does not respond, less the time to find a node
// again after a fault.
const orderPatience = 15 * time.Second

// orderLapses returns the periods in which a node may have stopped holding newer events for those that it handed over:
// it lost its data directory, it may have lost track of a taker that departed too, its taker was replaced, or faults
// followed each other for so long that it may have given up on the taker. The spare node of the members workload excuses
// nothing, because a giver must prefer the long-standing voters. hitsTaker reports whether a fault's node may be the taker.
func orderLapses(node string, faults []Fault, hitsTaker func(Fault) bool) (lapses []Span) {
	var outages []Span
	for _, f := range faults {
		if forgets := f.has(LosesSpool|OldData|Replaced) || f.Verb == "renew"; forgets && f.affects(node) {
			lapses = append(lapses, Span{f.Start, f.End})
		}
		takerResumes := resumesReplacedProcess(f) && hitsTaker(f)
		if takerResumes || hidesNextTaker(f, node, faults) {
			lapses = append(lapses, Span{f.Start, f.End})
		}
		if away := f.affects(node) && len(f.Nodes) == 1 && f.has(Down|HandsOver); !away && !f.Between {
			outages = append(outages, failover(f))
		}
	}
	for _, s := range merge(outages) {
		if s.length() > orderPatience {
			lapses = append(lapses, Span{s.Start + int64(orderPatience), s.End})
		}
	}
	return lapses
}

// hidesNextTaker reports whether f is the departure of a possible taker that the giver may have missed: the giver was out
// of the cluster itself, or the taker returned empty.
func hidesNextTaker(f Fault, giver string, faults []Fault) bool {
	if !f.has(HandsOver) || f.affects(giver) {
		return false
	}
	return f.Verb == "renew" || slices.ContainsFunc(faults, func(own Fault) bool {
		return own.has(HandsOver) && own.affects(giver) && failover(own).overlaps(Span{f.Start, f.End})
	})
}

// resumesReplacedProcess reports whether f lets a process run on after an empty node has replaced it. A giver stops waiting
// once the successor reports no backlog, but the old process delivers its events until it exits.
func resumesReplacedProcess(f Fault) bool { return f.has(Replaced) && !f.has(OldData) }

// mayHoldBacklogOf reports whether the node that f hit may have held events of the giver's topic, which only a hand-over
// brings there. Its last status before f decides, unless there is none or a hand-over may have followed it.
func (run BacklogRun) mayHoldBacklogOf(giver string, f Fault) bool {
	var last *history.Op
	for i, o := range run.Ops {
		if f.affects(o.Node) && reportsQueues(o) && o.End < f.Start {
			last = &run.Ops[i]
		}
	}
	if last == nil || last.Out.Queues.Subscribers[BacklogTopic+giver] > 0 {
		return true
	}
	unreported := Span{last.Start, f.Start}
	return slices.ContainsFunc(run.Faults, func(departure Fault) bool {
		return departure.has(HandsOver) && unreported.overlaps(Span{departure.Start, departure.End})
	})
}

// mayBeOvertaken reports whether newer events may have arrived before one that arrived at the given time.
func (s *backlogSubscriber) mayBeOvertaken(number int, arrival int64) bool {
	return slices.ContainsFunc(s.handovers, func(h handover) bool {
		return h.first <= number && number <= h.last && overlapsAny(s.lapses, Span{h.Start, arrival})
	})
}

// checkHandovers reports the handed-over events whose loss no crash or lost disk explains.
func (c *backlogChecker) checkHandovers(s *backlogSubscriber, faults []Fault) {
	for _, h := range s.handovers {
		due, missing, waited := 0, 0, h.Span
		for number := h.first; number <= h.last; number++ {
			switch b, r := s.events[number], s.arrivals[number]; {
			case b == nil || !b.durable:
			case r != nil:
				due, waited.End = due+1, max(waited.End, r.End)
			case !overlapsAny(s.wipes, Span{b.Start, h.End}):
				due, missing, waited.End = due+1, missing+1, max(waited.End, h.End+int64(maxDrainTime))
			}
		}
		allowed, wiped := s.exposure(h, waited, faults)
		if c.countWiped(s, h, allowed, wiped); wiped {
			continue
		}
		c.lost.crash, c.crashLimit = c.lost.crash+min(missing, allowed), c.crashLimit+min(due, allowed)
		if missing > allowed {
			if slices.ContainsFunc(faults, h.isPlannedAs) {
				c.lost.planned += missing - allowed
			} else {
				c.lost.unexplained += missing - allowed
			}
			c.handed.addLoss(h.Start, []string{s.name, s.node},
				"%s never got %d of events %d to %d, which waited on %s when it departed at %.1f s; %d may be lost",
				s.name, missing, h.first, h.last, s.node, time.Duration(h.Start).Seconds(), allowed)
		}
		if due > max(largeBacklog, 2*allowed) {
			c.moved.backlogs, c.moved.events = c.moved.backlogs+1, c.moved.events+due
		}
	}
}

// countWiped counts the events of a hand-over that were exposed to a lost disk: that of their own node or, if
// takerWiped is set, that of the taker. The taker can lose only what was queued at the departure.
func (c *backlogChecker) countWiped(s *backlogSubscriber, h handover, crashed int, takerWiped bool) {
	for number := h.first; number <= h.last; number++ {
		b := s.events[number]
		if b == nil || !b.durable {
			continue
		}
		hazards := overlapping(s.wipes, Span{b.Start, h.End})
		if takerWiped || hazards != nil { // a crash of the taker may have lost what the first fault spared
			hazards = append(hazards, h.Span)
		}
		switch {
		case hazards == nil:
		case s.arrivals[number] == nil:
			c.addWiped(b, hazards, &crashed)
		default:
			c.disks.add(s.node, b.End, hazards, false)
		}
	}
}

// exposure returns how many events of a hand-over the crashes may have lost while they waited, and whether a node lost
// its spool then.
func (s *backlogSubscriber) exposure(h handover, waited Span, faults []Fault) (allowed int, wiped bool) {
	steps, faults := splitPlanned(faults)
	if s.mayHaveLostCalls(h, steps) {
		allowed = inFlight
	}

	for _, f := range faults {
		span := Span{f.Start, f.End}
		earlier := f.affects(s.node) && span.overlaps(Span{h.since - int64(time.Second), h.Start})
		if f.isCrash() && (earlier || span.overlaps(waited)) {
			allowed += s.servedLoss(span)
		}
		wiped = wiped || f.has(LosesSpool) && span.overlaps(waited)
	}
	return allowed, wiped
}

// mayHaveLostCalls reports whether a departure may have cost the events in flight. In a planned step, the node waits for
// their replies, unless the subscriber has stopped.
func (s *backlogSubscriber) mayHaveLostCalls(h handover, steps []Fault) bool {
	if !slices.ContainsFunc(steps, h.isPlannedAs) {
		return true
	}
	return slices.ContainsFunc(s.stops, func(stop BacklogRecord) bool { return stop.overlaps(h.Span) })
}

// spareWipes returns a fault for each time that the members workload deleted the data of its node, which may have
// taken over a backlog.
func spareWipes(ops []history.Op) (wipes []Fault) {
	for _, o := range ops {
		if o.Func == "renew" && o.Outcome != history.Fail {
			wipes = append(wipes, Fault{Effect: Wiped, Nodes: []string{o.Node}, Start: o.Start, End: o.Ended})
		}
	}
	return wipes
}

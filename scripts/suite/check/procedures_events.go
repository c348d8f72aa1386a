package check

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"floe/scripts/suite/history"
)

type programEvents struct {
	ProcedureRun
	lossless, placed *Verdict
	result           EventResult
	// arrived holds the time at which each event first reached its subscriber.
	arrived map[uint64]int64
	refused map[uint64]bool
	// lostDisks holds the faults and the parts of procedures that destroyed a spool.
	lostDisks []Fault
	absences  []ProgramRecord
	// exposed counts the events that the manual allows to be lost, and excused those of them that were.
	exposed, excused int
}

func (run ProcedureRun) checkEvents() EventResult {
	c := programEvents{ProcedureRun: run, lossless: newVerdict(ProceduresNoLoss), placed: newVerdict(NoMisdelivery),
		arrived: map[uint64]int64{}, refused: map[uint64]bool{}, absences: run.recordsOf(SubscriberAway)}
	c.lostDisks = slices.DeleteFunc(slices.Clone(run.Faults), func(f Fault) bool { return !f.LosesDisk() })
	for _, r := range run.recordsOf(DiskLost) {
		c.lostDisks = append(c.lostDisks, Fault{Nodes: []string{r.Node}, Start: r.Start, End: r.End})
	}
	c.checkArrivals()
	streams := map[string][]ProgramRecord{}
	for _, r := range run.recordsOf(EventAccepted) {
		key := r.Name + " through " + r.Node
		streams[key] = append(streams[key], r)
		c.result.Accepted++
	}
	for _, key := range sortedKeys(streams) {
		c.checkStream(key, streams[key])
	}
	total := c.result.Accepted
	c.placed.summarize(c.result.Got, "%d deliveries", c.result.Got)
	c.lossless.summarize(total-c.exposed, "%d of %d acknowledged events had to arrive", total-c.exposed, total)
	c.lossless.Losses = lossesOf("procedures", total, unexplainedLoss(c.result.LostAfterFaults),
		Loss{Cause: "lost disk or fault", Lost: c.excused, Limit: &c.exposed,
			Source: "docs/operate/failure-testing.md#test-the-operators-procedures",
			Rule:   "events on a lost disk, and ordinary ones near a fault of their node"})
	c.result.Expected, c.result.Verdicts = total, []Verdict{*c.lossless, *c.placed}
	return c.result
}

// checkArrivals notes which events reached their subscriber, and reports those that reached another.
func (c *programEvents) checkArrivals() {
	sent := map[uint64]ProgramRecord{}
	for _, r := range slices.Concat(c.recordsOf(EventAccepted), c.recordsOf(EventAttempted)) {
		sent[r.Number] = r
	}
	c.result.Sent = len(sent)
	for _, r := range slices.Concat(c.recordsOf(EventReceived), c.recordsOf(EventRefused)) {
		c.result.countDelivery(r.End)
		switch event, known := sent[r.Number]; {
		case !known:
			c.placed.addViolation("%s got event %d, which was never sent", r.Subscriber, r.Number)
		case event.Subscriber != r.Subscriber:
			c.placed.addLoss(r.End, []string{event.Name, r.Subscriber}, "%s got event %d of %s at %.1f s",
				r.Subscriber, r.Number, event.Name, secondsAt(r.End))
		case r.Kind == EventRefused:
			c.refused[r.Number] = true
		case c.arrived[r.Number] == 0:
			c.arrived[r.Number] = r.End
		}
	}
}

// checkStream checks the events that one node accepted on one topic.
func (c *programEvents) checkStream(stream string, events []ProgramRecord) {
	subscriber := events[0].Subscriber
	names := []string{subscriber, events[0].Name, events[0].Node}
	var missing, delays []Span // the newest first
	until := history.Never
	for _, e := range slices.Backward(events) {
		at, arrived := c.arrived[e.Number]
		if arrived && !c.refused[e.Number] {
			until = at // a lost event was on its way until the next one arrived
		}
		travel := Span{e.Start, until}
		if c.refused[e.Number] { // it waits for a replay, while later ones go on
			travel.End = cmp.Or(at, history.Never)
		}
		exposed := c.mayBeLost(e, travel)
		if exposed {
			c.exposed++
		}
		switch {
		case arrived && at-e.End > int64(HoldLimit):
			delays = append(delays, Span{e.End, at})
		case arrived:
		case exposed:
			c.excused++
		default:
			missing = append(missing, e.Span)
		}
	}
	if missing != nil {
		c.result.LostAfterFaults += len(missing)
		c.lossless.addLoss(missing[0].End, names, "%s never got %d events of %s, from %.1f to %.1f s", subscriber,
			len(missing), stream, secondsAt(missing[len(missing)-1].End), secondsAt(missing[0].End))
	}
	for _, delay := range merge(delays) {
		c.noteDelay(delay, stream, subscriber, names)
	}
}

// noteDelay records that events were held up. That needs only a warning if their subscriber's absence explains it, and
// nothing if the absence was short.
func (c *programEvents) noteDelay(delay Span, stream, subscriber string, names []string) {
	var absences []Span
	for _, a := range c.absences {
		if a.Subscriber == subscriber {
			absences = append(absences, a.Span)
		}
	}
	h := Harm{Span: delay, Names: names, What: fmt.Sprintf("events of %s waited for %s from %.1f to %.1f s", stream,
		subscriber, secondsAt(delay.Start), secondsAt(delay.End))}
	switch away := timeInSpans(merge(absences), delay.Start, delay.End); {
	case delay.length()-away > HoldLimit:
	case away > HoldLimit:
		h.Warning, h.Names = true, []string{subscriber}
	default:
		return
	}
	c.lossless.Harms = append(c.lossless.Harms, h)
}

// mayBeLost reports whether the manual allows the loss of an event that was on its way during travel.
func (c *programEvents) mayBeLost(e ProgramRecord, travel Span) bool {
	crosses := !slices.Contains(c.Sites[e.Site], e.Node)
	handedOver := slices.ContainsFunc(c.Faults, func(f Fault) bool {
		return f.has(HandsOver) && f.affects(e.Node) && travel.overlaps(Span{f.Start, f.End})
	})
	for _, f := range c.lostDisks {
		receives := crosses && slices.ContainsFunc(c.Sites[e.Site], f.affects)
		if (f.affects(e.Node) || receives || handedOver) && travel.overlaps(Span{f.Start, f.End}) {
			return true
		}
	}
	return !strings.HasPrefix(e.Name, DurablePrefix) && slices.ContainsFunc(c.Faults, func(f Fault) bool {
		interrupts := f.has(Restarts|Unresponsive|Paused) && !f.Planned
		return interrupts && f.affects(e.Node) && travel.overlaps(failover(f))
	})
}

func (r *EventResult) countDelivery(at int64) {
	r.Got++
	second := int(at / int64(time.Second))
	r.PerSecond = append(r.PerSecond, make([]int, max(0, second+1-len(r.PerSecond)))...)
	r.PerSecond[second]++
}

package check

import (
	"slices"
	"time"
)

// Burst is a series of events published through one node, with the delivery counts of each subscriber.
type Burst struct {
	// Span ends with the last arrival, or when the subscribers resumed if that is later.
	Span
	Node   string `json:"node"`
	Events int    `json:"events"`
	// Accepted is true if the node read all events from the publisher.
	Accepted bool          `json:"taken"`
	Counts   []BurstCounts `json:"tallies"`
	// Progress holds the time of every progressStep-th delivery.
	Progress []int64 `json:"progress,omitempty"`
}

const progressStep = 1000

// BurstCounts counts one subscriber's deliveries from a burst.
type BurstCounts struct {
	Subscriber string `json:"subscriber"`
	Ordered    bool   `json:"ordered"`
	Received   int    `json:"received"`
	Duplicates int    `json:"duplicates"`
	Reordered  int    `json:"reordered"`

	seen    []bool
	highest int
}

// Count records that an event, numbered from 0, reached the subscriber of b.Counts[subscriber].
func (b *Burst) Count(subscriber, event int, now int64) {
	b.End = now
	t := &b.Counts[subscriber]
	if t.seen == nil {
		t.seen = make([]bool, b.Events)
	}
	if t.seen[event] {
		t.Duplicates++
		return
	}
	if event < t.highest {
		t.Reordered++
	}
	t.seen[event], t.highest = true, max(t.highest, event)
	t.Received++
	if (b.Events*len(b.Counts)-b.Missing())%progressStep == 0 {
		b.Progress = append(b.Progress, now)
	}
}

// Missing counts the outstanding deliveries.
func (b *Burst) Missing() int {
	missing := 0
	for _, t := range b.Counts {
		missing += b.Events - t.Received
	}
	return missing
}

// Bursts checks that every subscriber receives each burst in full, unless the publisher's node exited. No
// subscriber may receive a duplicate, and ordered subscribers must receive events in order.
func Bursts(bursts []*Burst, faults []Fault) Verdict {
	v := newVerdict(BurstsComplete)
	checked, due, excused, limit, unexplained, total := 0, 0, 0, 0, 0, 0
	for _, b := range bursts {
		if b.Accepted {
			total += b.Events * len(b.Counts)
		}
		required := b.Accepted && !b.interrupted(faults)
		if required {
			checked, due = checked+1, due+b.Events*len(b.Counts)
			unexplained += b.Missing()
		} else if b.Accepted {
			excused, limit = excused+b.Missing(), limit+b.queuedAtExit(faults)
		}
		for _, t := range b.Counts {
			if required && t.Received < b.Events || t.Duplicates > 0 || t.Ordered && t.Reordered > 0 {
				v.addViolation("%s got %d of %d events published through %s at %.1f s, %d twice, %d out of order",
					t.Subscriber, t.Received, b.Events, b.Node, time.Duration(b.Start).Seconds(), t.Duplicates, t.Reordered)
			}
		}
	}
	if checked == 0 {
		v.addViolation("no node accepted a complete burst")
	}
	v.enforce(burstLoss(excused, limit))
	v.Losses = lossesOf("bursts", total, burstLoss(excused, limit), unexplainedLoss(unexplained))
	v.summarize(checked, "%d of %d bursts accepted by a node that kept running, %d deliveries expected",
		checked, len(bursts), due)
	return *v
}

// queuedAtExit counts the deliveries that were outstanding when the node first may have exited.
func (b *Burst) queuedAtExit(faults []Fault) (queued int) {
	for _, f := range faults {
		if b.interrupted([]Fault{f}) && (failover(f).End >= b.Start || f.LosesData()) {
			steps, _ := slices.BinarySearch(b.Progress, f.Start)
			queued = max(queued, b.Events*len(b.Counts)-steps*progressStep)
		}
	}
	return queued
}

// interrupted reports whether the node may have exited with part of the burst queued. The margins cover a node that was
// paused before it exited, and a node that is still catching up after losing its data.
func (b *Burst) interrupted(faults []Fault) bool {
	return slices.ContainsFunc(faults, func(f Fault) bool {
		return f.mayExit() && f.affects(b.Node) && f.Start < b.End+marginAfterFault &&
			f.End > b.Start-marginBeforeFault
	})
}

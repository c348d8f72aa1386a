package check

import (
	"slices"
	"time"
)

// Burst is a series of events published through one node, and what subscribers got of it.
type Burst struct {
	// Span ends with the last arrival, or when the subscribers resumed if that is later.
	Span
	Node   string `json:"node"`
	Events int    `json:"events"`
	// Taken tells that the node has read all events.
	Taken   bool    `json:"taken"`
	Tallies []Tally `json:"tallies"`
}

// Tally is what one subscriber got of a burst.
type Tally struct {
	Subscriber string `json:"subscriber"`
	Ordered    bool   `json:"ordered"`
	Received   int    `json:"received"`
	Duplicates int    `json:"duplicates"`
	Reordered  int    `json:"reordered"`

	seen    []bool
	highest int
}

// Count records that an event, numbered from 0, has reached the subscriber of a tally.
func (b *Burst) Count(tally, event int, now int64) {
	b.End = now
	t := &b.Tallies[tally]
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
}

// Missing counts the deliveries that have not happened.
func (b *Burst) Missing() int {
	missing := 0
	for _, t := range b.Tallies {
		missing += b.Events - t.Received
	}
	return missing
}

// Bursts checks that every subscriber gets each burst in full, unless the process that
// held it was ended, and never gets an event twice or out of its promised order.
func Bursts(bursts []*Burst, faults []Fault) Verdict {
	v := newVerdict("E2 bursts reach healthy and paused subscribers in full")
	judged, due := 0, 0
	for _, b := range bursts {
		owed := b.Taken && !b.interrupted(faults)
		if owed {
			judged, due = judged+1, due+b.Events*len(b.Tallies)
		}
		for _, t := range b.Tallies {
			if owed && t.Received < b.Events || t.Duplicates > 0 || t.Ordered && t.Reordered > 0 {
				v.breach("%s got %d of %d events published through %s at %.1f s, %d twice, %d out of order",
					t.Subscriber, t.Received, b.Events, b.Node, time.Duration(b.Start).Seconds(), t.Duplicates, t.Reordered)
			}
		}
	}
	if judged == 0 {
		v.breach("no node took a whole burst")
	}
	v.looked(judged, "%d of %d bursts taken by a node that kept running, %d deliveries due", judged, len(bursts), due)
	return *v
}

// interrupted tells whether the node may have ended with part of the burst. The margin
// covers a node that was paused first, and one that still catches up after it lost its data.
func (b *Burst) interrupted(faults []Fault) bool {
	return slices.ContainsFunc(faults, func(f Fault) bool {
		ends := slices.Contains(ending, f.Kind) || f.Kind == "diskhang"
		return ends && slices.Contains(f.Nodes, b.Node) && f.Start < b.End+lull && f.End > b.Start-arrival
	})
}

package check

import (
	"slices"
	"time"

	"floe/scripts/suite/history"
)

// linkRoute describes what the faults of a run may have done to the events that one node sends to another cluster. The
// suite does not know which node receives them, so a fault of any of those counts.
type linkRoute struct {
	sender string
	// transit is transitTime plus the time for which the subscriber may halt.
	transit time.Duration
	// failovers holds the periods in which a receiving node exited or may have passed for dead. departures holds those
	// in which the sender's backlog may have gone to another process.
	failovers, departures []Span
	repeats               repeatAllowances
	// lapses is the result of orderLapses for the faults of the sender's cluster.
	lapses []Span
	// blocked holds the periods in which the link need not carry events, and severed those in which it cannot. Both are
	// merged.
	blocked, severed []Span
	hazards          []hazard
}

// hazard is a period in which a node may have lost events.
type hazard struct {
	Span
	at   holder
	wipe bool
	// recent is the earliest send time of an event that the node may not have synced. oldest is that of an event
	// that may still have been on its way, given the faults before.
	recent, oldest int64
}

// holder is the part that a node has in a route.
type holder int

const (
	sendingNode holder = iota
	receivingNode
	// neighbour is another node of the sender's cluster, which matters only after a hand-over.
	neighbour
)

// transitTime is how long an event that no fault delays may take to arrive, on a busy machine.
const transitTime = 5 * time.Second

func newLinkRoute(sender string, halt time.Duration, here, there []string, faults []Fault, machine []Span) linkRoute {
	r := linkRoute{sender: sender, transit: transitTime + halt}
	local := slices.DeleteFunc(slices.Clone(faults), func(f Fault) bool { return !slices.ContainsFunc(here, f.affects) })
	// All nodes queue events of the same topics, so their status does not show which of them is the taker.
	r.lapses = orderLapses(sender, local, func(Fault) bool { return true })
	delays := nodeCrashes{slowed: slices.Clone(machine)}
	var atReceivers []Fault
	for _, f := range faults {
		span, receives := Span{f.Start, f.End}, slices.ContainsFunc(there, f.affects)
		delays.slowed = append(delays.slowed, Span{f.Start, withMargins(f).End})
		if receives && !f.Between && !ofKind("clock", "drift", "readerror")(f) {
			r.failovers = append(r.failovers, failover(f))
			atReceivers = append(atReceivers, f)
		}
		if f.affects(sender) && f.has(HandsOver|OldData|Replaced) {
			r.departures = append(r.departures, span)
		}
		down, held := downAt(f.Held.Start, there, faults)
		if f.Severs {
			r.severed = append(r.severed, f.Held)
		} else if down == len(there) {
			r.severed = append(r.severed, held)
		}
		minorityDown := f.has(Down) && 2*down < len(there)
		if f.affects(sender) || f.Between || receives && !minorityDown {
			r.blocked = append(r.blocked, span)
		}
	}
	r.blocked, r.severed, delays.slowed = merge(r.blocked), merge(r.severed), merge(delays.slowed)
	for _, f := range atReceivers {
		r.repeats = append(r.repeats, newRepeatAllowance(f, there, delays.before(f.Start, transitTime)))
	}
	syncs := crashesOf(sender, faults, machine)
	for _, f := range faults {
		if !f.mayExit() || f.has(Clean|HandsOver) {
			continue
		}
		h := hazard{Span: Span{f.Start, f.End}, wipe: f.has(LosesSpool), recent: syncs.before(f.Start, spoolSync),
			oldest: delays.before(f.Start, r.transit)}
		if f.has(Down) { // a node that is down takes no more events
			h.End = f.Held.Start
		}
		for at, nodes := range [][]string{sendingNode: {sender}, receivingNode: there, neighbour: here} {
			if h.at = holder(at); slices.ContainsFunc(nodes, f.affects) {
				r.hazards = append(r.hazards, h)
			}
		}
	}
	return r
}

// failover returns the period in which a fault of a receiving node can make a link choose another. A node
// passes for dead a little longer than it is.
func failover(f Fault) Span {
	return Span{f.Start, max(f.End, f.End+int64(2*time.Second))}
}

// downAt counts the nodes that are down at a time, and returns the period until the first of them starts again.
func downAt(at int64, nodes []string, faults []Fault) (down int, period Span) {
	period = Span{at, history.Never}
	for _, node := range nodes {
		if i := slices.IndexFunc(faults, func(f Fault) bool {
			return f.has(Down) && f.affects(node) && f.Held.overlaps(Span{at, at})
		}); i >= 0 {
			down, period.End = down+1, min(period.End, faults[i].Held.End)
		}
	}
	return down, period
}

// exposure reports whether a crash may have hit an event that was on its way until the given time, and returns the
// periods in which a lost disk may have.
func (r linkRoute) exposure(s Publication, until int64) (crash bool, wipes []Span) {
	travel := Span{s.Start, until}
	pending, handedOver := r.pending(travel), overlapsAny(r.departures, travel)
	for _, h := range r.hazards {
		switch atRest := h.overlaps(pending) && r.atRest(s, h); {
		case !h.overlaps(pending) || h.at == neighbour && !handedOver:
		case h.at == receivingNode && atRest:
		case h.wipe:
			wipes = append(wipes, h.Span)
		case atRest:
			crash = crash || s.End >= h.recent
		default:
			crash = crash || s.End >= h.oldest
		}
	}
	return crash, wipes
}

// atRest reports whether an event cannot have left its cluster before a hazard, nor have been next in line.
func (r linkRoute) atRest(s Publication, h hazard) bool {
	return slices.ContainsFunc(r.severed, func(cut Span) bool {
		return s.Start > cut.Start+int64(servedTime+spoolSync) && h.End <= cut.End
	})
}

// mayStayBehind reports whether the sender handed an event over, and may then have stopped holding newer ones for it.
func (r linkRoute) mayStayBehind(travel Span) bool {
	return overlapsAny(r.departures, travel) && overlapsAny(r.lapses, travel)
}

// pending extends the period until a later event arrived to that in which an event may have been on its way.
func (r linkRoute) pending(travel Span) Span {
	pending := travel
	for _, moves := range [][]Span{r.failovers, r.departures} {
		for _, move := range moves {
			if move.overlaps(travel) { // the event may have stayed behind while later ones took another way
				pending.End = max(pending.End, move.End, move.End+int64(r.transit))
			}
		}
	}
	return pending
}

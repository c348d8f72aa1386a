package delivery

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/finding"
	"floe/topics/brief"
	"floe/transport/seldom"
)

const (
	// lossShown is how long the status lists a loss.
	lossShown = 10 * time.Minute
	// maxReported limits the status lines of one kind.
	maxReported = brief.Usual
	// refusalsLogged is how often the count of a subscriber that refuses events is logged.
	refusalsLogged = 5 * time.Second
)

// lossKind is a way to lose queued events. The values are stored in lossesFile.
type lossKind int

const (
	lostByRefusal    lossKind = iota // a subscriber threw, its policy repeats nothing, and there was no spare room
	lostFromQueue                    // the spool could not keep or read them, or the sender gave them up
	lostWithReceiver                 // their subscription, link or topic is gone
	lostWithOthers                   // the sum of the smallest of lostWithReceiver beyond maxReported
	lostManifest                     // the number of events is unknown
	lostSpool                        // likewise; the cause is the directory
	lostUnstored                     // oneway events for which a durable receiver had no room
)

// loss is events that a receiver will never get.
type loss struct {
	kind   lossKind
	from   party
	events int
	cause  string
	// harmless makes it a warning instead of a problem. For durable events and links, only a requested removal is harmless.
	harmless bool
	// lasting keeps it in the status beyond lossShown, until this process ends.
	lasting bool
}

// losses reports lost events in the log and the status. Each acknowledged durable event that is not delivered, handed
// over, set aside or expired must pass through report. Its lock comes after all others.
type losses struct {
	lines   seldom.Lines[lossKey]
	unsaved chan struct{} // signals a new problem to keepLosses; may be nil

	mu     sync.Mutex
	series map[lossKey]*lossSeries
	pruned time.Time
}

// lossKey identifies the losses that share a status line.
type lossKey struct {
	kind                   lossKind
	topic, receiver, cause string
	harmless               bool
}

// lossSeries is the sum of those losses.
type lossSeries struct {
	first         party
	several       bool // other receivers have followed the first
	latest        loss
	at            time.Time
	total, logged int
}

func (l loss) key() lossKey {
	key := lossKey{kind: l.kind, harmless: l.harmless}
	switch l.kind {
	case lostByRefusal:
		key.topic, key.receiver = l.from.topic, l.from.name
	case lostUnstored:
		key.topic, key.receiver = l.from.topic, l.from.kind+" "+l.from.name
	case lostWithReceiver:
		key.topic, key.cause = l.from.topic, l.cause
	}
	return key
}

// outlastsRestart reports whether the loss is saved. Of the warnings, only the kind that a stop can cause is.
func (l loss) outlastsRestart() bool { return !l.harmless || l.kind == lostFromQueue }

// report records and logs a loss.
func (all *losses) report(log hclog.Logger, l loss) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if time.Since(all.pruned) > time.Minute {
		all.prune()
	}
	if l.kind == lostWithReceiver && all.series[l.key()] == nil {
		all.limitDiscards()
	}
	s, from := all.add(l), l.from
	if l.outlastsRestart() {
		select {
		case all.unsaved <- struct{}{}:
		default:
		}
	}
	switch l.kind {
	case lostByRefusal:
		all.logRefusal(log, s)
	case lostFromQueue:
		all.logSeldom(log, "dropping events from a backlog", lossKey{}, s)
	case lostUnstored:
		all.logSeldom(log, "a receiver of a durable topic misses oneway events", l.key(), s)
	case lostWithReceiver:
		log.Warn("backlog discarded", "kind", from.kind, "topic", from.topic, from.logKey(), from.name, "dropped", l.events, "cause", l.cause)
	case lostManifest:
		log.Error("the spool's manifest could not be used")
	case lostSpool:
		log.Error("a spool with durable backlogs is missing", "dir", l.cause)
	}
}

// logSeldom logs the count of a series, unless the message was recently logged with that key.
func (all *losses) logSeldom(log hclog.Logger, message string, key lossKey, s *lossSeries) {
	if _, ok := all.lines.May(message, key, time.Now()); ok {
		log.Warn(message, append(s.latest.from.logFields(), "dropped", s.total, "cause", s.latest.cause)...)
	}
}

func (all *losses) add(l loss) *lossSeries {
	s := all.series[l.key()]
	if s == nil {
		s = &lossSeries{first: l.from}
		all.series[l.key()] = s
	}
	s.several = s.several || s.first != l.from
	s.total += l.events
	s.latest, s.at = l, time.Now()
	return s
}

// withdraw ends the report of a series, and reports whether there was one.
func (all *losses) withdraw(key lossKey) bool {
	all.mu.Lock()
	defer all.mu.Unlock()
	_, found := all.series[key]
	delete(all.series, key)
	return found
}

// limitDiscards makes room for another series of discarded backlogs.
func (all *losses) limitDiscards() {
	isOther := func(s *lossSeries) bool { return s.latest.kind != lostWithReceiver }
	listed := slices.DeleteFunc(slices.Collect(maps.Values(all.series)), isOther)
	if len(listed) < maxReported {
		return
	}
	smallest := slices.MinFunc(listed, func(a, b *lossSeries) int { return cmp.Compare(a.total, b.total) })
	delete(all.series, smallest.latest.key())
	all.add(loss{kind: lostWithOthers, events: smallest.total, harmless: smallest.latest.harmless})
}

// logRefusal logs the first refusal at once, and then the count at intervals.
func (all *losses) logRefusal(log hclog.Logger, s *lossSeries) {
	write := func() {
		s.logged = s.total
		log.Warn("a subscriber of a durable topic refused an event", "topic", s.first.topic, "receiver", s.first.name,
			"refused", s.total, "error", s.latest.cause)
	}
	switch earlier := s.total - s.latest.events; earlier {
	case 0:
		write()
	case s.logged: // no write is scheduled
		time.AfterFunc(refusalsLogged, func() {
			all.mu.Lock()
			defer all.mu.Unlock()
			write()
		})
	}
}

// prune forgets the series that are no longer reported. It copies the map, because a map never shrinks.
func (all *losses) prune() {
	recent := map[lossKey]*lossSeries{}
	for key, s := range all.series {
		if s.latest.lasting || time.Since(s.at) < lossShown {
			recent[key] = s
		}
	}
	all.series, all.pruned = recent, time.Now()
}

// describe returns the status lines of the node with that id.
func (all *losses) describe(node string) (found finding.List) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.prune()
	var refusals, misses finding.List
	for key, s := range all.series {
		f := finding.Finding{Code: finding.EventsLost, Topic: key.topic, Text: s.describe(node)}
		switch {
		case key.harmless:
			f.Code = finding.Discarded
		case key.kind == lostSpool:
			f.Code = finding.EventsStranded
		case key.kind == lostByRefusal:
			refusals = append(refusals, f)
			continue
		case key.kind == lostUnstored:
			misses = append(misses, f)
			continue
		}
		found = append(found, f)
	}
	found.Sort()
	return slices.Concat(found, refusals.Shorten("subscribers refused and so lost events"), misses.Shorten("receivers missed oneway events"))
}

func (s *lossSeries) describe(node string) string {
	l, at := s.latest, s.at.UTC().Format(time.RFC3339)
	queued := fmt.Sprintf("%d queued events", s.total)
	if s.total == 1 {
		queued = "1 queued event"
	}
	switch l.kind {
	case lostByRefusal:
		return fmt.Sprintf("subscriber %q of topic %q refused and so lost %s, most recently at %s: %q; "+
			"failed events have used up their room in the spool: replay or discard them (see floe failed list), or raise --spool-bytes", l.from.name, l.from.topic, eventCount(s.total), at, l.cause)
	case lostFromQueue:
		text := fmt.Sprintf("%d queued events were dropped, most recently at %s for %s: %s", s.total, at, l.from, l.cause)
		if l.harmless { // the kernel goes on sending what was written before the close
			return "up to " + text
		}
		return text
	case lostWithReceiver:
		whom := fmt.Sprintf("%s %q", s.first.kind, s.first.name)
		if s.several {
			whom += " and others"
		}
		return fmt.Sprintf("node %s discarded %s for %s of topic %q at %s: %s", node, queued, whom, l.from.topic, at, l.cause)
	case lostSpool:
		return fmt.Sprintf("the spool %s was missing at this node's start at %s, so any durable events in it are not delivered; "+
			"if its disk is not mounted, drain and stop the node, mount the disk and start the node; "+
			"if it has been mounted since, the events of the meantime are in the directory that it hides; "+
			"if the drain leaves events, first move the directory aside for floe salvage; "+
			"if the disk is lost, a restart at least ten minutes after that start ends this report", l.cause, at)
	case lostUnstored:
		return fmt.Sprintf("%s missed %s from oneway or RMR publishers, most recently at %s: %s", l.from, eventCount(s.total), at, l.cause)
	case lostWithOthers:
		return fmt.Sprintf("node %s discarded %s of other backlogs; the log has the causes", node, queued)
	}
	return "the spool's manifest could not be used: " + l.cause
}

// recentLosses returns the status lines for the events that this node has lost.
func (h *Hub) recentLosses() finding.List {
	h.reportDiscards()
	return h.budget.losses.describe(h.config.Node)
}

// reportLoss reports events that the receiver had in flight. r.mu must be held.
func (r *Receiver) reportLoss(kind lossKind, events int, cause string) {
	r.hub.budget.losses.report(r.log, loss{kind: kind, from: r.party(), events: events, cause: cause})
}

// ReportRefusal lists events in the status that a link has dropped because its target replied with an error.
func (r *Receiver) ReportRefusal(events int, cause error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if events > 0 && r.failures.state != closed {
		r.reportLoss(lostFromQueue, events, fmt.Sprintf("its target refused them: %q", truncateError(cause)))
	}
}

// ReportDisconnect lists events in the status that were dropped because this node closed their connection. That is only a
// warning if the node is stopping or the receiver is gone.
func (r *Receiver) ReportDisconnect(events int, cause string) {
	r.mu.Lock()
	expected := r.failures.state == suspended || r.failures.state == closed
	r.mu.Unlock()
	r.queue.ReportDisconnect(events, cause, expected)
}

// ReportDisconnect lists events in the status that were dropped because this node disconnected the queue's reader. An
// expected loss is a warning, and any other a problem. The queue must have a budget, and its lock must not be held.
func (q *Queue) ReportDisconnect(events int, cause string, expected bool) {
	if events > 0 {
		l := loss{kind: lostFromQueue, from: q.owner.party(), events: events, cause: cause, harmless: expected}
		q.budget.losses.report(q.budget.config.Log, l)
	}
}

// reportDrop reports events that the store has dropped from a queue. It takes the owner's lock.
func (b *Budget) reportDrop(from *Owner, events int, cause error) {
	b.losses.report(b.config.Log, loss{kind: lostFromQueue, from: from.party(), events: events, cause: fmt.Sprint(cause)})
}

// reportManifest reports that a start had at most the spare of the manifest, which gave it some backlogs or none.
func (b *Budget) reportManifest(err error, recovered int) {
	b.health.errors.Add(1)
	b.losses.report(b.config.Log.With("error", err, "recovered_backlogs", recovered),
		loss{kind: lostManifest, cause: fmt.Sprintf("%v; backlogs recovered from its spare copy: %d", err, recovered)})
}

func eventCount(n int) string {
	if n == 1 {
		return "1 event"
	}
	return fmt.Sprintf("%d events", n)
}

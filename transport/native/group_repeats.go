package native

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sort"
	"time"

	"floe/transport/delivery"
)

const (
	// A sender takes no new event while it has this many repeats, or this many bytes of them.
	maxRepeats     = 1024
	maxRepeatBytes = 8 << 20
	// The delay before a repeat starts at firstBackoff and doubles up to lastBackoff, unless a Nak names one.
	firstBackoff = 50 * time.Millisecond
	lastBackoff  = 5 * time.Second
	maxNakDelay  = time.Hour
	// minFailures is how often an event must have failed in one way before --retry sets it aside.
	minFailures = 3
	// maxWriteBytes limits the events that are set aside together, because the publishers' syncs wait for that write.
	maxWriteBytes = 256 << 10
)

var (
	errNak        = errors.New("the worker has called Nak")
	errTerminated = errors.New("the worker has called Term")
	errWorkerGone = errors.New("the worker disconnected before it answered")
)

// repeats holds the events of a queue group whose first attempt brought no acknowledgement. It decides when each is sent
// again, and which are set aside. It has no lock, clock or I/O; times are those of Budget.Now. DESIGN.md has the reasons
// for its rules.
//
// A repeat is in waiting, in suspects or in refused, or else at a worker or being written to the file of failed events.
type repeats struct {
	all   map[*repeat]struct{}
	bytes int    // of all
	added uint64 // numbers them

	waiting  []*repeat // by due time
	suspects []*repeat // see compareSuspects
	refused  []*repeat // to be set aside

	sent, sentBytes int // at workers
	sentSuspects    int
	suspectWindow   int // limits sentSuspects

	// balance counts the events that were acknowledged, less those that have failed. It rises if the workers are healthy.
	balance int64
	// nextInDoubt is when the next event may be set aside although the fault may be the workers'.
	nextInDoubt int64
}

// repeat is an event that needs another attempt.
type repeat struct {
	event  *delivery.Event
	size   int
	number uint64

	due     int64
	backoff backoff // after attempts that were no failures

	suspect bool // its last worker was lost, perhaps because of it
	alone   bool // it is a suspect at a worker, and no other is
	crashed bool // it is a suspect that was lost alone

	failures                  int
	cause                     error // of the last failure
	firstFailure, lastFailure int64
	timeouts                  failureCount // since its last other failure
	others                    failureCount // Naks and crashes
	lastBalance               int64        // repeats.balance at the start of its last attempt
}

// failureCount counts an event's failures of one kind for --retry. With one count for all, a single timeout at a hung worker
// would use up the time of an event that needs a few attempts.
type failureCount struct {
	count   int
	lasted  time.Duration // since the first
	balance int64         // repeats.balance after the first
	backoff backoff
	delay   time.Duration // after the last: the backoff, or what a Nak has named
}

// add counts a failure that came a time after the last one.
func (c *failureCount) add(after time.Duration, balance int64) {
	c.count++
	if c.count == 1 {
		c.balance = balance
		return
	}
	c.lasted += after
}

// ending is how an attempt ended, if not with an acknowledgement.
type ending struct {
	kind  endingKind
	delay time.Duration // of a Nak; 0 if it names none
	took  time.Duration // until a Nak, without the wait behind earlier events
	cause error         // of a Term
}

type endingKind int

const (
	unsent     endingKind = iota // no member took the event, or a stream closed
	lost                         // the worker disconnected
	timedOut                     // the worker did not answer in time
	naked                        // the worker called Nak
	terminated                   // the worker called Term
)

// full reports whether new events have to wait.
func (all *repeats) full() bool { return len(all.all) >= maxRepeats || all.bytes >= maxRepeatBytes }

// idle counts the repeats that wait for their next attempt.
func (all *repeats) idle() int { return len(all.waiting) + len(all.suspects) }

// acknowledged records an acknowledgement. p is nil for an event's first attempt.
func (all *repeats) acknowledged(p *repeat) {
	all.balance++
	if p == nil {
		return
	}
	all.leaveWorker(p, true)
	all.remove(p)
}

// add makes a repeat of an event whose first attempt has ended.
func (all *repeats) add(ev *delivery.Event, size int, e ending, now int64, retry time.Duration) {
	if all.all == nil {
		all.all = map[*repeat]struct{}{}
	}
	all.added++
	p := &repeat{event: ev, size: size, number: all.added}
	all.all[p] = struct{}{}
	all.bytes += size
	all.decide(p, e, now, retry)
}

// ended records the end of a repeat's attempt.
func (all *repeats) ended(p *repeat, e ending, now int64, retry time.Duration) {
	all.leaveWorker(p, e.kind == naked || e.kind == terminated)
	all.decide(p, e, now, retry)
}

func (all *repeats) leaveWorker(p *repeat, answered bool) {
	all.sent--
	all.sentBytes -= p.size
	if !p.suspect {
		return
	}
	all.sentSuspects--
	if answered {
		all.suspectWindow++
	}
}

// decide puts a repeat whose attempt has ended into one of the lists.
func (all *repeats) decide(p *repeat, e ending, now int64, retry time.Duration) {
	if e.kind == unsent {
		all.schedule(p, now+int64(p.backoff.next()))
		return
	}
	p.suspect = e.kind == lost
	p.crashed = p.suspect && p.alone
	if p.suspect {
		all.suspectWindow = 1
	}
	switch {
	case p.suspect && !p.crashed:
		all.schedule(p, now)
		return
	case e.kind == terminated:
		p.cause = e.cause
		all.refused = append(all.refused, p)
		return
	}
	counted := all.countFailure(p, e, now)
	if all.givesUp(p, counted, e.kind, now, retry) {
		all.refused = append(all.refused, p)
		return
	}
	counted.delay = counted.backoff.next()
	if e.delay > 0 {
		counted.delay = max(e.delay, firstBackoff)
	}
	all.schedule(p, now+int64(counted.delay))
}

// backoff yields the growing delays before the repeats of an event.
type backoff struct{ last time.Duration }

func (b *backoff) next() time.Duration {
	b.last = min(max(2*b.last, firstBackoff), lastBackoff)
	return b.last
}

// countFailure records a failure, and returns the count of its kind.
func (all *repeats) countFailure(p *repeat, e ending, now int64) *failureCount {
	if p.failures == 0 {
		all.balance--
		p.firstFailure = now
	}
	if e.kind != timedOut {
		p.timeouts = failureCount{}
	}
	counted, after := &p.others, time.Duration(now-p.lastFailure)
	switch e.kind {
	case lost:
		p.cause = errWorkerGone
	case timedOut:
		p.cause = delivery.ErrNoAck
		counted = &p.timeouts
	default:
		p.cause = errNak
		after = counted.delay + e.took // a wait behind other events must not cost it attempts
	}
	counted.add(after, all.balance)
	p.failures++
	p.lastFailure = now
	return counted
}

// givesUp reports whether an event that has just failed is set aside. If so although most events fail, it does not do that
// again for the time of retry.
func (all *repeats) givesUp(p *repeat, counted *failureCount, kind endingKind, now int64, retry time.Duration) bool {
	if retry == 0 || counted.count < minFailures || counted.lasted < retry {
		return false
	}
	if p.lastBalance > counted.balance { // the workers were healthy when the attempt began
		return true
	}
	if kind == timedOut || now < all.nextInDoubt {
		return false
	}
	all.nextInDoubt = now + int64(retry)
	return true
}

func (all *repeats) schedule(p *repeat, due int64) {
	p.due = due
	if p.suspect {
		i, _ := slices.BinarySearchFunc(all.suspects, p, compareSuspects)
		all.suspects = slices.Insert(all.suspects, i, p)
		return
	}
	all.waiting = slices.Insert(all.waiting, all.countDue(due), p)
}

// compareSuspects keeps suspects in the order in which they were first lost. Those that have crashed a worker come last, or
// the others would never get their turn.
func compareSuspects(a, b *repeat) int {
	switch {
	case a.crashed && b.crashed:
		return cmp.Or(cmp.Compare(a.due, b.due), cmp.Compare(a.number, b.number))
	case a.crashed:
		return 1
	case b.crashed:
		return -1
	}
	return cmp.Compare(a.number, b.number)
}

// countDue counts the waiting repeats that are due at a time.
func (all *repeats) countDue(at int64) int {
	return sort.Search(len(all.waiting), func(i int) bool { return all.waiting[i].due > at })
}

// nextDue returns the first time after now at which next may have more to return, if there is one.
func (all *repeats) nextDue(now int64) (at int64, found bool) {
	if i := all.countDue(now); i < len(all.waiting) {
		at, found = all.waiting[i].due, true
	}
	if len(all.suspects) == 0 {
		return at, found
	}
	if due := all.suspects[0].due; due > now && (!found || due < at) {
		return due, true
	}
	return at, found
}

// next returns a repeat for a free place, or nil. The caller must report the end of its attempt.
func (all *repeats) next(now int64) *repeat {
	list := all.dueList(now)
	if list == nil || all.sent >= groupWindow/2 || all.sentBytes >= groupWindowBytes/2 {
		return nil
	}
	p := takeFirst(list)
	all.sent++
	all.sentBytes += p.size
	p.lastBalance = all.balance
	if p.crashed {
		all.suspectWindow = 1
	}
	p.alone = p.suspect && all.suspectWindow == 1
	if p.suspect {
		all.sentSuspects++
	}
	return p
}

// dueList returns the list whose first repeat may be sent now, or nil.
func (all *repeats) dueList(now int64) *[]*repeat {
	if len(all.suspects) > 0 {
		first, window := all.suspects[0], all.suspectWindow
		if first.crashed {
			window = 1
		}
		if first.due <= now && all.sentSuspects < window {
			return &all.suspects
		}
	}
	if len(all.waiting) > 0 && all.waiting[0].due <= now {
		return &all.waiting
	}
	return nil
}

func takeFirst(list *[]*repeat) *repeat {
	p := (*list)[0]
	(*list)[0] = nil
	*list = (*list)[1:]
	return p
}

// abandon forgets a repeat that next has returned.
func (all *repeats) abandon(p *repeat) {
	all.leaveWorker(p, false)
	all.remove(p)
}

// nextRefused returns the events to set aside with one write. The caller must then pass each to remove or notStored.
func (all *repeats) nextRefused() (batch []*repeat) {
	for bytes := 0; len(all.refused) > 0 && len(batch) < groupWindow && bytes < maxWriteBytes; {
		p := takeFirst(&all.refused)
		batch = append(batch, p)
		bytes += p.size
	}
	return batch
}

// notStored has an event repeated that could not be set aside.
func (all *repeats) notStored(p *repeat, err error, now int64) {
	cause := p.cause
	all.countFailure(p, ending{kind: naked}, now)
	p.cause = fmt.Errorf("%v: %w", err, cause)
	all.schedule(p, now+int64(p.backoff.next()))
}

// remove forgets a repeat that is in no list.
func (all *repeats) remove(p *repeat) {
	delete(all.all, p)
	all.bytes -= p.size
	if len(all.all) == 0 {
		all.all = nil // a map never shrinks
	}
}

// removeListed forgets those repeats in the lists for which gone returns true.
func (all *repeats) removeListed(gone func(*delivery.Event) bool) {
	for _, list := range []*[]*repeat{&all.suspects, &all.waiting, &all.refused} {
		*list = slices.DeleteFunc(*list, func(p *repeat) bool {
			if !gone(p.event) {
				return false
			}
			all.remove(p)
			return true
		})
	}
}

// report describes the repeats by the one that has failed for longest.
func (all *repeats) report(now int64) delivery.GroupReport {
	r := delivery.GroupReport{Waiting: all.idle(), Full: all.full()}
	var worst *repeat
	for p := range all.all {
		if p.failures > 0 && (worst == nil || compareFailures(p, worst) > 0) {
			worst = p
		}
	}
	if worst == nil {
		return r
	}
	r.Failures, r.Cause = worst.failures, worst.cause
	r.FirstFailure, r.LastFailure = time.Duration(now-worst.firstFailure), time.Duration(now-worst.lastFailure)
	return r
}

func compareFailures(a, b *repeat) int {
	return cmp.Or(cmp.Compare(a.lastFailure-a.firstFailure, b.lastFailure-b.firstFailure), cmp.Compare(b.number, a.number))
}

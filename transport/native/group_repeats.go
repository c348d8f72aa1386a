package native

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sort"
	"time"

	"floe/cluster/wake"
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
	errAnswered   = errors.New("the worker has answered with an error")
	errWorkerGone = errors.New("the worker disconnected before it answered")

	newBackoff = wake.Backoff{Min: firstBackoff, Max: lastBackoff}
)

// repeats holds the events of a queue group whose first attempt brought no acknowledgement. It decides when each is sent
// again, and which are set aside. It has no lock, clock or I/O; times are those of Budget.Now. DESIGN.md has the reasons
// for its rules.
type repeats struct {
	members map[*repeat]struct{}
	bytes   int    // of those
	added   uint64 // numbers them

	waiting    []*repeat // by due time
	suspects   []*repeat // see compareSuspects
	toSetAside []*repeat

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
	state  repeatState

	due     int64
	backoff wake.Backoff // after attempts that were no failures

	failures                  int
	cause                     error // of the last failure
	writeErr                  error // why it could not be set aside, if that was tried
	firstFailure, lastFailure int64
	timeouts                  failureCount // since its last other failure
	others                    failureCount // Naks, errors and crashes
	lastBalance               int64        // repeats.balance at the start of its last attempt
}

// repeatState decides where a repeat waits between its attempts, and how it is sent. DESIGN.md has the diagram.
type repeatState int

const (
	ordinary repeatState = iota // it waits in repeats.waiting; the other states use repeats.suspects
	suspect                     // its last worker was lost, perhaps because of it
	isolated                    // it is the only suspect that may be at a worker
	crashing                    // it was isolated, and that worker was lost too; it is always sent alone
)

// after returns the state that follows an attempt.
func (s repeatState) after(kind endingKind) repeatState {
	switch {
	case kind == lost && (s == isolated || s == crashing):
		return crashing
	case kind == lost, kind == unsent && s == isolated:
		return suspect
	case kind == unsent:
		return s
	}
	return ordinary
}

// failureCount counts an event's failures of one kind for --retry. With one count for all, a single timeout at a hung worker
// would use up the time of an event that needs a few attempts.
type failureCount struct {
	count   int
	lasted  time.Duration // since the first
	balance int64         // repeats.balance after the first
	backoff wake.Backoff
	delay   time.Duration // after the last: the backoff, or what a Nak has named
}

// add counts a failure that came a time after the last one.
func (c *failureCount) add(after time.Duration, balance int64) {
	c.count++
	if c.count == 1 {
		c.balance = balance
		c.backoff = newBackoff
		return
	}
	c.lasted += after
}

// ending is how an attempt ended, if not with an acknowledgement.
type ending struct {
	kind  endingKind
	delay time.Duration // of a Nak; 0 if it names none
	took  time.Duration // until a Nak or an error, without the wait behind earlier events
	cause error         // of a Term, an error or a failed conversion
}

type endingKind int

const (
	unsent       endingKind = iota // no member took the event, or a stream closed
	lost                           // the worker disconnected
	timedOut                       // the worker did not answer in time
	endedByNak                     // the worker called Nak
	endedByError                   // the worker answered with an error
	terminated                     // the worker called Term
)

// full reports whether new events have to wait.
func (r *repeats) full() bool { return len(r.members) >= maxRepeats || r.bytes >= maxRepeatBytes }

// idle counts the repeats that wait for their next attempt.
func (r *repeats) idle() int { return len(r.waiting) + len(r.suspects) }

// acknowledged records an acknowledgement. p is nil for an event's first attempt.
func (r *repeats) acknowledged(p *repeat) {
	r.balance++
	if p != nil {
		r.leaveWorker(p, true)
		r.remove(p)
	}
}

// add makes a repeat of an event whose first attempt has ended.
func (r *repeats) add(ev *delivery.Event, size int, e ending, now int64, retry time.Duration) {
	if r.members == nil {
		r.members = map[*repeat]struct{}{}
	}
	r.added++
	p := &repeat{event: ev, size: size, number: r.added, backoff: newBackoff}
	r.members[p] = struct{}{}
	r.bytes += size
	r.decide(p, e, now, retry)
}

// ended records the end of a repeat's attempt.
func (r *repeats) ended(p *repeat, e ending, now int64, retry time.Duration) {
	r.leaveWorker(p, e.kind == endedByNak || e.kind == endedByError || e.kind == terminated)
	r.decide(p, e, now, retry)
}

func (r *repeats) leaveWorker(p *repeat, answered bool) {
	r.sent--
	r.sentBytes -= p.size
	if p.state == ordinary {
		return
	}
	r.sentSuspects--
	if answered {
		r.suspectWindow++
	}
}

// decide puts a repeat whose attempt has ended into one of the lists.
func (r *repeats) decide(p *repeat, e ending, now int64, retry time.Duration) {
	p.state = p.state.after(e.kind)
	if e.kind == lost {
		r.suspectWindow = 1
	}
	switch {
	case e.kind == unsent:
		r.schedule(p, now+int64(p.backoff.Next()))
		return
	case p.state == suspect:
		r.schedule(p, now)
		return
	case e.kind == terminated, e.kind == endedByError && retry == 0:
		p.cause = e.cause
		r.toSetAside = append(r.toSetAside, p)
		return
	}
	counted := r.countFailure(p, e, now)
	if r.givesUp(p, counted, e.kind, now, retry) {
		r.toSetAside = append(r.toSetAside, p)
		return
	}
	if retry == 0 || e.kind == timedOut { // no write is due that could show a repair
		p.writeErr = nil
	}
	counted.delay = counted.backoff.Next()
	if e.delay > 0 {
		counted.delay = max(e.delay, firstBackoff)
	}
	r.schedule(p, now+int64(counted.delay))
}

// countFailure records a failure, and returns the count of its kind.
func (r *repeats) countFailure(p *repeat, e ending, now int64) *failureCount {
	if p.failures == 0 {
		r.balance--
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
		p.cause = cmp.Or(e.cause, errNak)
		after = counted.delay + e.took // a wait behind other events must not cost it attempts
	}
	counted.add(after, r.balance)
	p.failures++
	p.lastFailure = now
	return counted
}

// givesUp reports whether an event that has just failed is set aside. If so although most events fail, it does not do that
// again for the time of retry.
func (r *repeats) givesUp(p *repeat, counted *failureCount, kind endingKind, now int64, retry time.Duration) bool {
	if retry == 0 || counted.count < minFailures || counted.lasted < retry {
		return false
	}
	if p.lastBalance > counted.balance { // the workers were healthy when the attempt began
		return true
	}
	if kind == timedOut || now < r.nextInDoubt {
		return false
	}
	r.nextInDoubt = now + int64(retry)
	return true
}

func (r *repeats) schedule(p *repeat, due int64) {
	p.due = due
	if p.state != ordinary {
		i, _ := slices.BinarySearchFunc(r.suspects, p, compareSuspects)
		r.suspects = slices.Insert(r.suspects, i, p)
		return
	}
	r.waiting = slices.Insert(r.waiting, r.countDue(due), p)
}

// compareSuspects keeps suspects in the order in which they were first lost. Those that have crashed a worker come last, or
// the others would never get their turn.
func compareSuspects(a, b *repeat) int {
	switch {
	case a.state == crashing && b.state == crashing:
		return cmp.Or(cmp.Compare(a.due, b.due), cmp.Compare(a.number, b.number))
	case a.state == crashing:
		return 1
	case b.state == crashing:
		return -1
	}
	return cmp.Compare(a.number, b.number)
}

// countDue counts the waiting repeats that are due at a time.
func (r *repeats) countDue(at int64) int {
	return sort.Search(len(r.waiting), func(i int) bool { return r.waiting[i].due > at })
}

// nextDue returns the first time after now at which next may have more to return, if there is one.
func (r *repeats) nextDue(now int64) (at int64, found bool) {
	if i := r.countDue(now); i < len(r.waiting) {
		at, found = r.waiting[i].due, true
	}
	if len(r.suspects) == 0 {
		return at, found
	}
	if due := r.suspects[0].due; due > now && (!found || due < at) {
		return due, true
	}
	return at, found
}

// next returns a repeat for a free place, or nil. The caller must report the end of its attempt.
func (r *repeats) next(now int64) *repeat {
	list := r.dueList(now)
	if list == nil || r.sent >= groupWindow/2 || r.sentBytes >= groupWindowBytes/2 {
		return nil
	}
	p := takeAt(list, 0)
	r.sent++
	r.sentBytes += p.size
	p.lastBalance = r.balance
	if p.state == crashing {
		r.suspectWindow = 1
	} else if p.state == suspect && r.suspectWindow == 1 {
		p.state = isolated
	}
	if p.state != ordinary {
		r.sentSuspects++
	}
	return p
}

// dueList returns the list whose first repeat may be sent now, or nil.
func (r *repeats) dueList(now int64) *[]*repeat {
	if len(r.suspects) > 0 {
		first, window := r.suspects[0], r.suspectWindow
		if first.state == crashing {
			window = 1
		}
		if first.due <= now && r.sentSuspects < window {
			return &r.suspects
		}
	}
	if len(r.waiting) > 0 && r.waiting[0].due <= now {
		return &r.waiting
	}
	return nil
}

// takeAt removes and returns an element. Unlike slices.Delete, it takes constant time for the first.
func takeAt[E any](list *[]E, i int) E {
	taken := (*list)[i]
	copy((*list)[1:], (*list)[:i])
	clear((*list)[:1])
	*list = (*list)[1:]
	return taken
}

// abandon forgets a repeat that next has returned.
func (r *repeats) abandon(p *repeat) {
	r.leaveWorker(p, false)
	r.remove(p)
}

// nextToSetAside returns the events to set aside with one write. The caller must then pass each to remove or notStored.
func (r *repeats) nextToSetAside() (batch []*repeat) {
	for bytes := 0; len(r.toSetAside) > 0 && len(batch) < groupWindow && bytes < maxWriteBytes; {
		p := takeAt(&r.toSetAside, 0)
		batch = append(batch, p)
		bytes += p.size
	}
	return batch
}

// notStored has an event repeated that could not be set aside.
func (r *repeats) notStored(p *repeat, err error, now int64) {
	cause := p.cause
	r.countFailure(p, ending{kind: endedByNak}, now)
	p.cause, p.writeErr = cause, err
	r.schedule(p, now+int64(p.backoff.Next()))
}

// remove forgets a repeat that is in no list.
func (r *repeats) remove(p *repeat) {
	delete(r.members, p)
	r.bytes -= p.size
	if len(r.members) == 0 {
		r.members = nil // a map never shrinks
	}
}

// removeListed forgets those repeats in the lists for which gone returns true.
func (r *repeats) removeListed(gone func(*delivery.Event) bool) {
	for _, list := range []*[]*repeat{&r.suspects, &r.waiting, &r.toSetAside} {
		*list = slices.DeleteFunc(*list, func(p *repeat) bool {
			if !gone(p.event) {
				return false
			}
			r.remove(p)
			return true
		})
	}
}

// report describes the repeats by the one that has failed for longest.
func (r *repeats) report(now int64) delivery.GroupReport {
	report := delivery.GroupReport{Waiting: r.idle(), Full: r.full()}
	var worst *repeat
	for p := range r.members {
		if p.failures > 0 && (worst == nil || compareFailures(p, worst) > 0) {
			worst = p
		}
	}
	if worst == nil {
		return report
	}
	report.Failures, report.Cause = worst.failures, worst.cause
	if worst.writeErr != nil {
		report.Cause = fmt.Errorf("%w: %w", worst.writeErr, worst.cause)
	}
	report.FirstFailure, report.LastFailure = time.Duration(now-worst.firstFailure), time.Duration(now-worst.lastFailure)
	return report
}

func compareFailures(a, b *repeat) int {
	return cmp.Or(cmp.Compare(a.lastFailure-a.firstFailure, b.lastFailure-b.firstFailure), cmp.Compare(b.number, a.number))
}

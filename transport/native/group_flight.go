package native

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"floe/transport/delivery"
	"floe/transport/seldom"
)

// timeoutSlack is how late a timeout may be noticed. Events that were sent together then time out together, and after their
// worker's node has counted that.
const timeoutSlack = 50 * time.Millisecond

// attempt is one delivery of an event to a worker.
type attempt struct {
	token  token
	flight *flight
	via    *outlet   // nil for a worker of this node
	load   *workload // of that node
	event  *delivery.Event
	size   int
	repeat *repeat // nil for an event's first attempt

	number   int64         // from load.begin
	deadline int64         // see Budget.Now; guarded by flight.mu
	place    *atomic.Int32 // the counter of load whose place it uses, or nil; guarded by flight.mu
}

// freePlace stops counting the attempt as its node's load.
func (a *attempt) freePlace() {
	if a.place != nil {
		a.place.Add(-1)
		a.place = nil
		a.load.busy.Add(-1)
	}
}

// flight holds the events that a queue group's sender has taken from the backlog, until they are acknowledged or set aside.
// Each is in an attempt, or a repeat, or both. A flight is safe for concurrent use, and its lock comes before the receiver's.
type flight struct {
	sender *groupSender
	lines  seldom.Lines[struct{}]
	// writing is held while events are set aside. It comes before mu.
	writing sync.Mutex

	mu        sync.Mutex
	closed    bool
	attempts  []*attempt // oldest first
	bytes     int        // of those
	repeats   repeats
	hasWriter bool // a goroutine is in setAsideAll
	// unanswered is set while the workers owe an answer, as they have since owedSince. Timeouts do not end that.
	unanswered bool
	owedSince  int64
	timer      *time.Timer // calls tick at wakeAt; nil if it is not running
	wakeAt     int64
	throttled  bool // the sender waits for the next tick
}

func (f *flight) now() int64 { return f.sender.native.budget.Now() }

func (f *flight) timeout() int64 { return int64(f.sender.native.config.AckTimeout) }

// roomForNew returns what the window has left for events from the backlog.
func (f *flight) roomForNew() (events, bytes int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed || f.repeats.full() {
		return 0, 0
	}
	return groupWindow - len(f.attempts), groupWindowBytes - f.bytes
}

func (f *flight) hasWaitingRepeats() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.repeats.idle() > 0
}

// nextRepeat returns a repeat to pass to begin, or nil. The group must have a worker.
func (f *flight) nextRepeat() *repeat {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed || f.repeats.idle() == 0 {
		return nil
	}
	if len(f.attempts) >= groupWindow || f.bytes >= groupWindowBytes || !f.sender.receiver.MayRepeat() {
		return nil
	}
	now := f.now()
	p := f.repeats.next(now)
	for p != nil && f.dropIfExpired(p.event) {
		f.repeats.abandon(p)
		p = f.repeats.next(now)
	}
	f.wakeForRepeats(now)
	return p
}

// giveBack returns a result of nextRepeat to the backlog instead.
func (f *flight) giveBack(p *repeat) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.repeats.abandon(p)
	f.sender.receiver.Return([]*delivery.Event{p.event})
}

func (f *flight) dropIfExpired(ev *delivery.Event) bool {
	r := f.sender.receiver
	return r.MaxAge() > 0 && len(r.DropExpired([]*delivery.Event{ev})) == 0
}

// dropExpired drops the waiting repeats that are too old to be sent.
func (f *flight) dropExpired() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.repeats.removeListed(f.dropIfExpired)
}

// begin records an attempt, unless the flight is closed.
func (f *flight) begin(a *attempt, now int64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return false
	}
	if !f.unanswered || len(f.attempts) == 0 && a.repeat == nil {
		f.unanswered, f.owedSince = true, now
	}
	a.deadline = now + f.timeout()
	a.number = a.load.begin()
	a.place.Add(1)
	f.attempts = append(f.attempts, a)
	f.bytes += a.size
	f.sender.native.attempts.add(a)
	f.wakeBy(a.deadline+int64(timeoutSlack), now)
	return true
}

// release undoes begin, except that it leaves f.attempts to the caller. f.mu must be held.
func (f *flight) release(a *attempt) {
	a.freePlace()
	f.bytes -= a.size
	f.sender.native.attempts.remove(a)
}

// finish removes an attempt, and reports false if it had already ended. f.mu must be held.
func (f *flight) finish(a *attempt, now int64) bool {
	i := slices.Index(f.attempts, a)
	if i < 0 {
		return false
	}
	takeAt(&f.attempts, i)
	f.release(a)
	a.load.noteEnd(a.number, false)
	f.unanswered, f.owedSince = len(f.attempts) > 0, now
	return true
}

// apply applies a worker's verdict. b may be nil.
func (f *flight) apply(a *attempt, v verdict, detail []byte, b *delivery.Burst) {
	if t := a.load.throttle; t.isActive() && v != verdictUnsent {
		t.noteVerdict(v, f.now())
	}

	switch {
	case v == verdictWorking && string(detail) == detailDraining:
		f.mu.Lock()
		a.freePlace()
		f.mu.Unlock()
		f.sender.Ready(b)
	case v == verdictWorking:
		f.restart(a)
	case v == verdictDone:
		f.acknowledge(a, b)
	case v == verdictUnsent:
		now := f.now()
		a.load.noteFailure(now)
		a.load.throttle.noteRefusal(a.number, a.load.busy.Load()-1, now)
		f.end(a, endingOf(v, detail), b)
	case v == verdictFailed:
		a.load.noteFailure(f.now())
		f.end(a, endingOf(v, detail), b)
	default:
		f.end(a, endingOf(v, detail), b)
	}
}

// restart starts the time of an attempt again.
func (f *flight) restart(a *attempt) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.owedSince = f.now()
	a.deadline = f.owedSince + f.timeout()
}

func (f *flight) acknowledge(a *attempt, b *delivery.Burst) {
	f.mu.Lock()
	current := f.finish(a, f.now())
	if current {
		f.repeats.acknowledged(a.repeat)
	}
	f.mu.Unlock()
	if !current {
		return
	}
	a.load.noteAck()
	f.sender.receiver.DoneWith(a.event)
	f.sender.Ready(b)
}

// cutOff ends an attempt that can get no answer, because a stream has closed.
func (f *flight) cutOff(a *attempt) { f.end(a, ending{kind: unsent}, nil) }

func (f *flight) end(a *attempt, e ending, b *delivery.Burst) {
	f.mu.Lock()
	now := f.now()
	if f.finish(a, now) {
		f.repeatLater(a, e, now)
	}
	f.mu.Unlock()
	f.sender.Ready(b)
}

// repeatLater passes the event of an attempt that has ended to the repeats. f.mu must be held.
func (f *flight) repeatLater(a *attempt, e ending, now int64) {
	retry := f.sender.receiver.Retry()
	if maxAge := f.sender.receiver.MaxAge(); maxAge > 0 { // an event expires only when it is due
		e.delay = min(e.delay, maxAge)
	}
	if a.repeat == nil {
		f.repeats.add(a.event, a.size, e, now, retry)
	} else {
		f.repeats.ended(a.repeat, e, now, retry)
	}
	f.wakeForRepeats(now)
	if len(f.repeats.toSetAside) > 0 && !f.hasWriter {
		f.hasWriter = true
		go f.setAsideAll()
	}
}

// setAsideAll makes one write at a time, because each holds the lock that the publishers' syncs need.
func (f *flight) setAsideAll() {
	for f.setAsideNext() {
		f.sender.Ready(nil)
	}
}

func (f *flight) setAsideNext() (found bool) {
	f.writing.Lock()
	defer f.writing.Unlock()
	f.mu.Lock()
	batch := f.repeats.nextToSetAside()
	f.hasWriter = batch != nil
	f.mu.Unlock()
	if batch == nil {
		return false
	}
	refusals := make([]delivery.Refusal, len(batch))
	for i, p := range batch {
		refusals[i] = delivery.Refusal{Event: p.event, Cause: p.cause}
	}
	err := f.sender.receiver.TrySetAside(refusals)
	f.mu.Lock()
	defer f.mu.Unlock()
	now := f.now()
	for _, p := range batch {
		if err == nil {
			f.repeats.remove(p)
		} else {
			f.repeats.notStored(p, err, now)
		}
	}
	f.wakeForRepeats(now)
	return true
}

// wakeForRepeats has the sender woken when the next repeat is due. f.mu must be held.
func (f *flight) wakeForRepeats(now int64) {
	if at, found := f.repeats.nextDue(now); found {
		f.wakeBy(at, now)
	}
}

// wakeSenderBy has the sender woken no later than at.
func (f *flight) wakeSenderBy(at, now int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.throttled = true
	f.wakeBy(at, now)
}

// wakeBy has tick called no later than at. f.mu must be held.
func (f *flight) wakeBy(at, now int64) {
	switch {
	case f.closed:
	case f.timer == nil:
		f.wakeAt = at
		f.timer = time.AfterFunc(time.Duration(at-now), f.tick)
	case at < f.wakeAt && f.timer.Stop(): // otherwise tick is about to run
		f.wakeAt = at
		f.timer.Reset(time.Duration(at - now))
	}
}

// tick ends the attempts whose time is up, and wakes the sender for the repeats that are due, or for a throttle.
func (f *flight) tick() {
	f.mu.Lock()
	f.timer = nil
	now := f.now()
	late := f.removeLate(now)
	for _, a := range slices.Backward(late) { // the oldest may have blocked the others, and would do so again
		a.load.noteEnd(a.number, true)
		a.load.noteFailure(now)
		f.repeatLater(a, ending{kind: timedOut}, now)
	}
	for _, a := range f.attempts {
		f.wakeBy(a.deadline+int64(timeoutSlack), now)
	}
	f.wakeForRepeats(now)
	wakesSender := len(f.repeats.members) > 0 || f.throttled
	f.throttled = false // a sender that still has to wait names the time again
	f.mu.Unlock()
	if len(late) > 0 {
		f.logTimeouts(len(late))
	}
	if wakesSender {
		f.sender.Ready(nil)
	}
}

// removeLate removes and returns the attempts whose time is up, oldest first. f.mu must be held.
func (f *flight) removeLate(now int64) (late []*attempt) {
	f.attempts = slices.DeleteFunc(f.attempts, func(a *attempt) bool {
		if a.deadline > now {
			return false
		}
		f.release(a)
		late = append(late, a)
		return true
	})
	return late
}

func (f *flight) logTimeouts(events int) {
	const message = "a worker has not answered, so its events are repeated"
	s := f.sender
	if _, ok := f.lines.May(message, struct{}{}, time.Now()); ok {
		s.native.log.Warn(message, "topic", s.topic, "group", s.group, "events", events, "error", delivery.ErrNoAck)
	}
}

// report describes the flight for the status.
func (f *flight) report() delivery.GroupReport {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := f.now()
	r := f.repeats.report(now)
	if f.unanswered && len(f.attempts)+r.Waiting > 0 {
		r.Unanswered = time.Duration(now - f.owedSince)
	}
	return r
}

// forgetAll ends all attempts, forgets the repeats, and returns the events of both. It waits for those that are being set
// aside.
func (f *flight) forgetAll() []*delivery.Event {
	f.writing.Lock()
	defer f.writing.Unlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.forgetAllLocked()
}

func (f *flight) forgetAllLocked() (events []*delivery.Event) {
	f.repeats.removeListed(func(ev *delivery.Event) bool {
		events = append(events, ev)
		return true
	})
	for _, a := range f.attempts {
		f.release(a)
		if a.repeat != nil {
			f.repeats.abandon(a.repeat)
		}
		events = append(events, a.event)
	}
	f.attempts = nil
	f.unanswered = false
	return events
}

func (f *flight) close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closed = true
	if f.timer != nil {
		f.timer.Stop()
	}
	f.forgetAllLocked()
}

package delivery

import (
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/topics"
	"floe/transport/delivery/internal/backlog"
)

// Receiver holds the queue, retry state and sender of one subscription, or of one link that leaves the cluster.
// Subscribing again creates a new Receiver. All methods are safe for concurrent use, and none blocks.
type Receiver struct {
	hub       *Hub
	log       hclog.Logger
	topic     topics.ID
	name      string // topic name
	id        topics.Identity
	serial    uint64
	proxy     []byte
	takenOver uint64 // see topics.Subscription
	link      bool
	remote    *topics.Remote // set for links
	toRMR     *messageLink   // set for links to an RMR message type
	rules     Rules
	sender    Sender
	acks      acks
	window    int // see Windowed

	cluster    string          // id of the cluster whose topic this is
	index      uint64          // of the view in which it was opened
	events     *backlog.Log    // shared by the subscribers of a topic
	cursor     *backlog.Cursor // like events, it stays when a successor takes the queue, for publishers that have not noticed
	batches    bool            // the sender may need Urge
	flushDelay time.Duration   // see batcher

	receiverPolicy

	mu        sync.Mutex
	queue     *Queue
	outage    Outage
	state     state
	notified  bool // Ready was called, and Rest has not returned true since
	failing   bool // it counts in Hub.failing
	finish    bool // see Finisher
	episode   uint64
	timer     *time.Timer
	lastErr   error
	address   string
	lastOK    time.Time
	lastFail  time.Time
	down      time.Time // start of the outage
	counting  time.Time // since when the failures of this outage count towards a removal
	missing   time.Time // since when the target of a durable link has been gone, or zero
	verdict   error     // why this node wants the receiver removed
	busySince time.Time // since when a durable receiver has had events in flight
	repeats   repeats

	resuming   *savedOwner // set from adopt until start
	graceUntil time.Time   // see rulesFor
	final      *savedOwner // set by Hub.Save
}

// state is a receiver's delivery state. DESIGN.md has the transitions.
type state int

const (
	active    state = iota
	waiting         // backing off until the timer fires
	condemned       // the reaper is removing it
	suspended       // the node is stopping
	closed
)

// Address records the receiver's network address, such as host:port. Receivers with the same address count once when
// the node checks whether it is partitioned.
func (r *Receiver) Address(address string) {
	r.mu.Lock()
	r.address = address
	r.mu.Unlock()
}

// openQueue gives a receiver that has its sender a cursor in a log.
func (r *Receiver) openQueue(l Limits, events *backlog.Log) {
	owner := Owner{Kind: "subscriber", Topic: r.name, Name: r.label(), Lock: &r.mu, Changed: r.queueChanged}
	if r.link {
		owner.Kind, owner.Name = "link", linkName(r.id)
	}
	owner.Client = func() (name, address string) {
		r.mu.Lock()
		defer r.mu.Unlock()
		return "", r.address
	}
	r.events, r.batches = events, !r.link
	if w, ok := r.sender.(Windowed); ok && !r.link {
		r.window = w.Window()
	}
	if b, ok := r.sender.(batcher); ok {
		r.flushDelay = b.FlushDelay()
		r.batches = r.flushDelay > 0
	}
	r.mu.Lock() // publishers and the budget know the queue as soon as it has its cursor
	defer r.mu.Unlock()
	b := r.hub.budget
	r.queue = &Queue{limits: l, window: r.window, budget: b, store: b.store, owner: owner, receiver: r, inOrder: r.link}
	r.queue.attach(events)
	r.cursor = r.queue.cursor
	r.cursor.SetDelay(r.flushDelay)
}

// sending reports whether the sender may take events. r.mu must be held.
func (r *Receiver) sending() bool {
	return r.state == active && r.resuming == nil && !r.hub.holds(r.serial) && !r.awaitsSuspect()
}

// inEpisode is the value of Receiver.episode from the first overflow until the queue is empty. At other times that
// field holds the number of QueueFull drops so far.
const inEpisode = ^uint64(0)

// Take takes events for sending; see [Queue.Take]. It takes none while the receiver is backing off or being removed.
func (r *Receiver) Take(dst []*Event, maxEvents, maxBytes int) []*Event {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.sending() {
		return dst
	}
	if r.repeats.suspects > 0 {
		maxEvents = min(maxEvents, 1)
	}
	if r.queue.durable && r.queue.inFlight == 0 {
		r.busySince = time.Now()
	}
	return r.queue.Take(dst, maxEvents, maxBytes)
}

// Rest reports whether there is nothing to take. If so, the sender may go idle until the next [Sender.Ready].
func (r *Receiver) Rest() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.state != active {
		return true
	}
	if r.sending() && !r.queue.cursor.Rest() {
		if r.batches {
			r.setAlarm(true)
		}
		return false
	}
	r.notified = false
	if r.episode == inEpisode && r.queue.Waiting() == 0 {
		r.endEpisode()
	}
	return true
}

// Waiting returns the number of waiting events.
func (r *Receiver) Waiting() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.queue.Waiting()
}

// endEpisode logs the total number of drops once an overflowed queue is empty again.
func (r *Receiver) endEpisode() {
	r.episode = r.queue.Counts().Dropped[QueueFull]
	r.log.Info("queue no longer full", "topic", r.name, "receiver", r.label(), "dropped", r.episode)
}

// Done reports n events as delivered. It ends an outage.
func (r *Receiver) Done(n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.state == closed {
		return
	}
	r.queue.Done(n)
	r.reached()
}

// DoneWith is like Done for one event, which need not be the oldest in flight.
func (r *Receiver) DoneWith(ev *Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.state != closed {
		r.queue.moveToFront(ev)
		r.queue.Done(1)
		r.reached()
		r.noteOutcome()
	}
}

// Drop is like Lose for one event, which need not be the oldest in flight. A refusal ends a durable receiver's outage.
func (r *Receiver) Drop(ev *Event, reason Reason) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.state == closed {
		return
	}
	r.queue.moveToFront(ev)
	r.lose(1, reason)
	if reason == Refused && r.Durable() {
		r.reached()
	}
	r.noteOutcome()
}

// reached ends an outage. r.mu must be held.
func (r *Receiver) reached() {
	r.lastOK, r.graceUntil = time.Now(), time.Time{}
	r.missing = time.Time{}
	if !r.outage.Over() && r.state == active {
		r.outage.Success()
		r.setFailing(false)
		r.queue.window, r.verdict = r.window, nil
		r.hub.reaper.withdraw(r)
		r.log.Info("receiver recovered", "topic", r.name, "receiver", r.label(), "link", r.link)
	}
}

// Lose reports n events as dropped.
func (r *Receiver) Lose(n int, reason Reason) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.state != closed {
		r.lose(n, reason)
	}
}

func (r *Receiver) lose(n int, reason Reason) {
	r.queue.Lose(n, reason)
	if reason == TooLarge {
		r.hub.budget.health.warn("dropping an event that is too large for a receiver", "topic", r.name, "receiver", r.label())
	}
}

// Return puts events that were certainly not executed, or are durable, back at the front of the queue.
// Pass them oldest first.
func (r *Receiver) Return(events []*Event) {
	if len(events) == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.state != closed {
		r.queue.Return(events, r.hub.budget.Now())
		r.setAlarm(true)
		r.repeatRejected()
	}
}

// Fail reports a failed delivery attempt. If the receiver has retries left, it backs off, and [Sender.Ready] is called
// when the next attempt is due. Otherwise its removal begins.
func (r *Receiver) Fail(f Failure) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.repeats.absent = true
	r.fail(f)
}

// fail needs r.mu.
func (r *Receiver) fail(f Failure) {
	now := time.Now()
	neverConnected := errors.Is(f.Err, errQueueLimit) && r.queue.inFlight == 0 && r.address == ""
	f.Err = truncateError(f.Err)
	r.lastErr, r.lastFail = f.Err, now
	kept := r.Durable() && !r.link
	if kept && f.Class == Hard { // a subscriber that restarts may not have added or registered its object yet
		f.Class = Unwilling
	}
	if r.link && r.Durable() {
		f.Class = r.awaitTarget(f.Class, now)
	}
	if r.state >= condemned || r.state == waiting && f.Class != Hard {
		return
	}
	if f.Class != Hard && r.queue.limits.Policy == DropOldest {
		r.queue.window = 0 // nothing is in flight, so the limits now cover the oldest events too
		r.queue.trim()
		r.setAlarm(false)
	}
	first := r.outage.Over()
	if first {
		r.down = now
	}
	if first || r.counting.Before(r.hub.config.Presence.Since()) {
		r.counting = now
		r.outage.counted = 0
	}
	r.setFailing(true)
	rules := r.paced(r.rulesFor(f, now))
	next, remove := r.outage.Fail(now, f.Class == Hard, rules)
	if remove && kept {
		next, remove = r.keepAfter(now, rules)
	}
	if remove && r.hub.holds(r.serial) {
		next, remove = r.outage.Pardon(now, rules), false
	}
	if remove {
		r.finish = neverConnected && first
		r.condemn(f)
		return
	}
	if first {
		r.log.Info("delivery failed, retrying", "topic", r.name, "receiver", r.label(), "link", r.link, "error", f.Err)
	}
	r.pause(next.Sub(now))
}

func (r *Receiver) condemn(f Failure) {
	r.stopTimer()
	r.state, r.verdict = condemned, f.Err
	r.notified = true
	r.hub.reaper.condemn(r, f)
}

// pause stops sending for d.
func (r *Receiver) pause(d time.Duration) {
	r.state = waiting
	r.notified = true
	r.stopTimer()
	r.timer = time.AfterFunc(d, r.resume)
}

func (r *Receiver) stopTimer() {
	if r.timer != nil {
		r.timer.Stop()
	}
}

// resume ends a pause.
func (r *Receiver) resume() {
	r.mu.Lock()
	if r.state == waiting {
		r.state, r.notified = active, false
		r.watchAbsence()
	}
	r.mu.Unlock()
	r.wakeIfQueued()
}

// wakeIfQueued wakes an idle sender that has work, including events that it holds for resending. Otherwise the next
// event wakes it.
func (r *Receiver) wakeIfQueued() {
	r.mu.Lock()
	queued := !r.queue.cursor.Rest() || r.queue.inFlight > 0
	r.mu.Unlock()
	if queued {
		r.notice(nil, false)
	}
}

// pardon makes a condemned receiver retry again.
func (r *Receiver) pardon() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.state != condemned {
		return
	}
	now := time.Now()
	r.pause(r.outage.Pardon(now, r.rules).Sub(now))
}

// close closes the receiver and returns its final counts. Waiting and in-flight events count as dropped.
func (r *Receiver) close(reason Reason) Counts {
	r.mu.Lock()
	r.stopTimer()
	r.state = closed
	r.setFailing(false)
	var last [][]byte
	finisher, finishes := r.sender.(Finisher)
	if finishes && r.finish && reason == Removed {
		last = r.takeWindow()
	}
	if staysInSpool := reason == Stopped && r.Durable(); !staysInSpool {
		r.queue.Close(reason)
	}
	counts := r.acks.final(r.queue.Counts())
	r.mu.Unlock()
	if len(last) > 0 {
		finisher.Finish(last)
	}
	r.sender.Close()
	return counts
}

// unsent returns the number of waiting and in-flight events, and whether the receiver is currently sending.
func (r *Receiver) unsent() (n int, sending bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return int(r.queue.Counts().Queued), r.sending()
}

// label formats the receiver's identity as Ice tools do.
func (r *Receiver) label() string {
	if r.id.Category == "" {
		return r.id.Name
	}
	return r.id.Category + "/" + r.id.Name
}

package delivery

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/topics"
)

// Receiver holds the queue, retry state and sender of one subscription, or of one link that leaves the cluster.
// Subscribing again creates a new Receiver. All methods are safe for concurrent use, and none blocks.
type Receiver struct {
	hub    *Hub
	log    hclog.Logger
	topic  topics.ID
	name   string // topic name
	id     topics.Identity
	serial uint64
	proxy  []byte
	link   bool
	remote *topics.Remote // set for links
	toRMR  *messageLink   // set for links to an RMR message type
	rules  Rules
	sender Sender
	acks   acks
	window int // see Windowed

	cluster    string        // id of the cluster whose topic this is
	flushDelay time.Duration // see batcher

	mu       sync.Mutex
	queue    *Queue
	outage   Outage
	state    state
	notified bool // Ready was called, and Rest has not returned true since
	finish   bool // see Finisher
	episode  uint64
	timer    *time.Timer
	lastErr  error
	address  string
	lastOK   time.Time
	lastFail time.Time
	down     time.Time // start of the outage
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

func (r *Receiver) openQueue(l Limits) {
	owner := Owner{Kind: "subscriber", Topic: r.name, Name: r.label(), Lock: &r.mu, Changed: r.queueChanged}
	if r.link {
		owner.Kind, owner.Name = "link", r.linkName()
	}
	owner.Client = func() (name, address string) {
		r.mu.Lock()
		defer r.mu.Unlock()
		return "", r.address
	}
	r.queue = r.hub.budget.newQueue(l, owner, r)
}

// adaptToSender takes over the window and the flush delay of a new subscriber's sender.
func (r *Receiver) adaptToSender() {
	r.mu.Lock() // the budget's workers already know the queue
	defer r.mu.Unlock()
	if w, ok := r.sender.(Windowed); ok {
		r.window = w.Window()
		r.queue.window = r.window
	}
	if b, ok := r.sender.(batcher); ok {
		r.flushDelay = b.FlushDelay()
	}
}

// queueChanged is called after the budget read events back or dropped some.
func (r *Receiver) queueChanged() {
	r.mu.Lock()
	ready := r.state == active && !r.notified
	r.notified = r.notified || ready
	fits, full := !r.queue.overrun, r.queue.counts.Dropped[QueueFull] > r.episode
	r.mu.Unlock()
	if ready {
		r.sender.Ready(nil)
	}
	r.handlePressure(fits, full)
}

// offer queues an event, or sends it as an RMR message.
func (r *Receiver) offer(ev *Event, now int64, b *Burst, t *Traced) {
	if r.toRMR != nil {
		r.sendAsMessage(ev, t)
		return
	}
	r.mu.Lock()
	if t != nil {
		ev = t.beginOffer(ev, r)
	}
	if r.state == closed {
		r.mu.Unlock()
		return
	}
	fits := r.queue.OfferTagged(ev, now, uint64(atomic.LoadInt32(&ev.flags)&foreign)) // the tag survives the spool
	ready := r.state == active && !r.notified
	r.notified = r.notified || ready
	full := r.queue.counts.Dropped[QueueFull] > r.episode
	urge := full || !fits || r.queue.shouldFlush()
	if t != nil {
		t.endOffer(r)
	}
	r.mu.Unlock()
	if ready {
		r.sender.Ready(b)
	}
	if urge {
		r.handlePressure(fits, full)
	}
}

// handlePressure makes the sender flush a queue that is at least half full, and handles an overflow.
func (r *Receiver) handlePressure(fits, full bool) {
	r.sender.Urge()
	if !fits {
		r.Fail(Failure{Class: Hard, Err: errQueueLimit})
	}
	if full {
		r.startEpisode()
	}
}

// startEpisode logs the first drop since the queue was last empty.
func (r *Receiver) startEpisode() {
	r.mu.Lock()
	first := r.episode != inEpisode
	r.episode = inEpisode
	err, address := r.lastErr, r.address
	r.mu.Unlock()
	if first {
		r.log.Warn("queue full, events are dropped",
			"topic", r.name, "receiver", r.label(), "last_error", err, "address", address)
	}
}

// inEpisode is the value of Receiver.episode from the first overflow until the queue is empty. At other times that
// field holds the number of QueueFull drops so far.
const inEpisode = ^uint64(0)

// Take takes events for sending; see [Queue.Take]. It takes none while the receiver is backing off or being removed.
func (r *Receiver) Take(dst []*Event, maxEvents, maxBytes int) []*Event {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.state != active {
		return dst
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
	if r.queue.next() != nil {
		return false
	}
	r.notified = false
	r.queue.readAhead()
	if r.queue.Waiting() == 0 {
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
	if r.episode != inEpisode {
		return
	}
	r.episode = r.queue.counts.Dropped[QueueFull]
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
	r.lastOK = time.Now()
	if !r.outage.Over() && r.state == active {
		r.outage.Success()
		r.queue.window = r.window
		r.hub.reaper.withdraw(r)
		r.log.Info("receiver recovered", "topic", r.name, "receiver", r.label(), "link", r.link)
	}
}

// Lose reports n events as dropped.
func (r *Receiver) Lose(n int, reason Reason) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.state == closed {
		return
	}
	r.queue.Lose(n, reason)
	if reason == TooLarge {
		r.hub.budget.health.warn("dropping an event that is too large for a receiver", "topic", r.name, "receiver", r.label())
	}
}

// Return puts events that were certainly not executed back at the front of the queue. Pass them oldest first.
func (r *Receiver) Return(events []*Event) {
	if len(events) == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.state != closed {
		r.queue.Return(events, r.hub.budget.Now())
	}
}

// Fail reports a failed delivery attempt. If the receiver has retries left, it backs off, and [Sender.Ready] is called
// when the next attempt is due. Otherwise its removal begins.
func (r *Receiver) Fail(f Failure) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	neverConnected := errors.Is(f.Err, errQueueLimit) && r.queue.sent.n == 0 && r.address == ""
	f.Err = truncateError(f.Err)
	r.lastErr, r.lastFail = f.Err, now
	if r.state >= condemned || r.state == waiting && f.Class != Hard {
		return
	}
	if f.Class != Hard && r.queue.limits.Policy == DropOldest {
		r.queue.window = 0 // nothing is in flight, so the limits now cover the oldest events too
		r.queue.trim()
	}
	first := r.outage.Over()
	next, remove := r.outage.Fail(now, f.Class == Hard, r.rules)
	if remove {
		r.finish = neverConnected && first
		r.condemn(f)
		return
	}
	if first {
		r.down = now
		r.log.Info("delivery failed, retrying", "topic", r.name, "receiver", r.label(), "link", r.link, "error", f.Err)
	}
	r.pause(next.Sub(now))
}

func (r *Receiver) condemn(f Failure) {
	r.stopTimer()
	r.state = condemned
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
	if r.state != waiting {
		r.mu.Unlock()
		return
	}
	r.state = active
	r.notified = r.queue.counts.Queued > 0 // includes events that the sender holds for resending
	ready := r.notified
	r.mu.Unlock()
	if ready {
		r.sender.Ready(nil)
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
	var last [][]byte
	finisher, finishes := r.sender.(Finisher)
	if finishes && r.finish && reason == Removed {
		last = r.takeWindow()
	}
	r.queue.Close(reason)
	counts := r.acks.final(r.queue.counts)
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
	return int(r.queue.counts.Queued), r.state == active
}

// label formats the receiver's identity as Ice tools do.
func (r *Receiver) label() string {
	if r.id.Category == "" {
		return r.id.Name
	}
	return r.id.Category + "/" + r.id.Name
}

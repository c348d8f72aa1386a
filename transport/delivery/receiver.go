package delivery

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/topics"
	"floe/transport/delivery/internal/backlog"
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
	qos    []topics.Setting
	group  string // the name of a durable queue group
	link   bool
	remote *topics.Remote // set for links
	sender Sender
	acks   acks
	window int // see Windowed

	reportGroup func() GroupReport // see ReportGroup

	cluster    string          // id of the cluster whose topic this is
	index      uint64          // of the view in which it was opened
	events     *backlog.Log    // shared by the subscribers of a topic
	cursor     *backlog.Cursor // like events, it stays when a successor takes the queue, for publishers that have not noticed
	batches    bool            // the sender may need Urge
	flushDelay time.Duration   // see batcher

	// Changes to these fields need the locks of hub and receiver.
	receiverPolicy
	takenOver uint64 // see topics.Subscription
	retiring  bool   // it takes no more events; see stays

	mu       sync.Mutex
	queue    *Queue
	failures failures
	timer    *time.Timer // ends a backoff; see also watchAbsence
	notified bool        // Ready was called, and Rest has not returned true since
	counted  bool        // it counts in Hub.failing
	finish   bool        // see Finisher
	episode  uint64
	address  string

	feed          *valueFeed // nil unless its topic holds values
	carriesValues atomic.Bool
	cost          int32 // of a link

	refused []Refusal // in flight until they are set aside; see refused.go
	// replayedUntil is the arrival time of the latest event that was replayed, or 0.
	replayedUntil atomic.Int64

	resuming *savedOwner // set from adopt until start
	final    *savedOwner // set by Hub.Save
}

// Address records the receiver's network address, such as host:port. Receivers with the same address count once when
// the node checks whether it is partitioned.
func (r *Receiver) Address(address string) {
	r.mu.Lock()
	r.address = address
	r.mu.Unlock()
}

// openQueue gives a receiver that has its sender a cursor in a log.
func (r *Receiver) openQueue(l Limits, events *backlog.Log) {
	owner := Owner{Kind: "subscriber", Topic: r.name, Name: r.label(), Lock: &r.mu, Changed: r.queueChanged, group: r.group}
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
	r.cursor.SetTakesTurns(r.link)
}

// sending reports whether the sender may take events. r.mu must be held.
func (r *Receiver) sending() bool {
	hasRoom := r.failures.room(1, r.queue.inFlight) > 0 && len(r.refused) < maxRefused
	return hasRoom && r.resuming == nil && !r.retiring && !r.hub.holds(r)
}

// inEpisode is the value of Receiver.episode from the first overflow until the queue is empty. At other times that
// field holds the number of QueueFull drops so far.
const inEpisode = ^uint64(0)

// Take takes events for sending; see [Queue.Take]. It takes none while the receiver is backing off or being removed.
func (r *Receiver) Take(dst []*Event, maxEvents, maxBytes int) []*Event {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.sending() || r.queue.holdsValues {
		return dst
	}
	if r.mayTakeValues() {
		return r.takeValues(dst, maxEvents, maxBytes)
	}
	if r.queue.durable && r.queue.inFlight == 0 {
		r.failures.expectReply(time.Now())
	}
	r.foundWorker() // a group's sender takes events only for a worker
	return r.queue.Take(dst, r.failures.room(maxEvents, r.queue.inFlight), maxBytes)
}

// Rest reports whether there is nothing to take. If so, the sender may go idle until the next [Sender.Ready].
func (r *Receiver) Rest() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.failures.active() {
		return true
	}
	if r.sending() && !r.queue.holdsValues && (!r.queue.cursor.Rest() || r.lacksValues()) {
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

// wakeIfQueued wakes an idle sender that has work, including events that it holds for resending. Otherwise the next
// event wakes it.
func (r *Receiver) wakeIfQueued() {
	r.mu.Lock()
	queued := !r.queue.cursor.Rest() || r.queue.inFlight > 0 || r.lacksValues()
	r.mu.Unlock()
	if queued {
		r.notice(nil, false)
	}
}

// close closes the receiver and returns its final counts. Waiting and in-flight events count as dropped.
func (r *Receiver) close(reason Reason) Counts {
	r.mu.Lock()
	r.stopTimer()
	r.failures.end(closed)
	r.countFailing()
	if r.queue.holdsValues {
		r.queue.recall()
	}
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

// abandon is like close for a durable receiver whose events stay in its cursor. They count as dropped here.
func (r *Receiver) abandon() (*backlog.Cursor, Counts) {
	r.mu.Lock()
	r.stopTimer()
	r.failures.end(closed)
	r.countFailing()
	q := r.queue
	q.recall()
	for ev := range q.followed {
		q.markDropped(ev, Removed)
	}
	counts := q.Counts()
	counts.Dropped[Removed] += counts.Queued
	counts.Queued = 0
	counts = r.acks.final(counts)
	r.mu.Unlock()

	r.sender.Close()
	return q.cursor, counts
}

// unsent returns the number of waiting and in-flight events, and whether the receiver is currently sending. A queue group
// is not if its events only wait for their repeats, or behind them.
func (r *Receiver) unsent() (n int, sending bool) {
	group := r.groupReport()
	r.mu.Lock()
	defer r.mu.Unlock()
	n = int(r.queue.Counts().Queued)
	if r.queue.holdsValues { // the store keeps them
		n -= r.queue.inFlight
	}
	onlyRepeats := group.Full || group.Waiting > 0 && group.Waiting >= n
	return n, r.sending() && !onlyRepeats
}

// label formats the receiver's identity as Ice tools do.
func (r *Receiver) label() string { return labelOf(r.id) }

func labelOf(id topics.Identity) string {
	if id.Category == "" {
		return id.Name
	}
	return id.Category + "/" + id.Name
}

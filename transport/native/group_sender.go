package native

import (
	"sync"
	"sync/atomic"

	"floe/topics/subject"
	"floe/transport/delivery"
)

// A node has at most this many events and bytes at the workers of each durable queue group. One event may be larger.
const (
	groupWindow      = 256
	groupWindowBytes = 8 << 20
)

// groupSender gives the backlog of a durable queue group to its workers. It implements [delivery.Sender].
//
// It chooses what to send, and where. Its flight keeps track of the events from then on.
type groupSender struct {
	native   *Native
	receiver *delivery.Receiver
	topic    string
	group    string
	flight   flight
	due      atomic.Bool // a burst is going to call Flush
	unloaded atomic.Bool // an event has left memory after its attempt began
	// watching is set once the sender is among the waitingSenders, until a new member ends that.
	watching atomic.Bool

	// Used only by the goroutine that has set running.
	router    router
	converter converter
	nodes     workerNodes
	obstacles obstacles
	tokens    tokenSource
	taken     []*delivery.Event
	reply     []byte
	prefetch  int
	index     uint64 // of the view that prefetch is from

	mu      sync.Mutex
	running bool // a goroutine is in send
	again   bool // and must call it once more
	closed  bool
}

// GroupSender returns the sender for a durable queue group of a topic.
func (n *Native) GroupSender(r *delivery.Receiver, topic, group string) delivery.Sender {
	s := &groupSender{native: n, receiver: r, topic: topic, group: group, nodes: workerNodes{loads: map[string]*workload{}}}
	s.router = router{native: n, burst: new(delivery.Burst)}
	s.router.envelope = envelope{subject.Append(nil, topic), []byte(group), hopsEvent}
	s.flight.sender = s
	r.ReportGroup(s.flight.report)
	return s
}

// Window implements [delivery.Windowed].
func (s *groupSender) Window() int { return groupWindow }

// Urge implements [delivery.Sender]. Events are never held back.
func (s *groupSender) Urge() {}

// Ready implements [delivery.Sender].
func (s *groupSender) Ready(b *delivery.Burst) {
	if s.due.Swap(true) {
		return
	}
	if !b.Later(s) {
		s.Wake()
	}
}

// Wake implements [delivery.Flusher].
func (s *groupSender) Wake() { go s.flush(ownGoroutine) }

// Flush implements [delivery.Flusher]. Its caller has a connection to serve, so it does not wait for the disk.
func (s *groupSender) Flush() {
	if s.needsDisk() {
		s.Wake()
		return
	}
	s.flush(onConnection)
}

// needsDisk reports whether sending may have to read a repeat, or to wait until the spool has freed memory.
func (s *groupSender) needsDisk() bool {
	used, limit := s.native.budget.Memory()
	return used > limit/8*7 || s.unloaded.Load() && s.flight.hasWaitingRepeats()
}

// takeTurn sends one step to a queue for whose room the sender has waited. It may wait for the disk.
func (s *groupSender) takeTurn() { s.flush(inTurn) }

// occasion is the kind of goroutine on which a sender runs.
type occasion int

const (
	ownGoroutine occasion = iota
	onConnection          // it must not wait for the disk
	inTurn                // other senders follow on the same goroutine
)

// flush sends what the window allows, unless another goroutine is doing so.
func (s *groupSender) flush(on occasion) {
	s.due.Store(false)
	s.mu.Lock()
	s.again = s.running
	start := !s.running && !s.closed
	s.running = s.running || start
	s.mu.Unlock()
	if !start {
		return
	}
	s.router.wait = on != onConnection
	more := s.send(on)
	s.mu.Lock()
	again := s.again || more
	s.running, s.again = false, false
	s.mu.Unlock()
	if again {
		s.Ready(nil) // the caller has its own connection to serve
	}
}

// send gives out repeats and new events until no place is free or none is left. In a turn it stops after one step, and
// reports whether there may be more to send.
func (s *groupSender) send(on occasion) (more bool) {
	defer s.router.burst.Flush()
	defer func() { clear(s.router.matches) }()
	if v := s.native.config.Cluster.View(); v.Index != s.index && v.Graph.HasGroup(s.topic, s.group) {
		s.index = v.Index
		s.prefetch = v.Graph.Prefetch(s.topic, s.group)
	}
	if !s.watching.Load() { // a new member brings places and room
		s.watching.Store(true)
		s.native.waitingSenders.add(s)
		s.nodes.liftThrottles()
	}
	s.findNodes()
	if len(s.nodes.list) == 0 {
		s.awaitWorker()
		return false
	}

	for {
		s.sendRepeats()
		more = s.sendNew()
		if !more || on == inTurn {
			return more
		}
	}
}

// findNodes sets s.nodes and the router's matches.
func (s *groupSender) findNodes() {
	s.router.matches = s.native.subjects.Match(s.router.matches[:0], s.router.subject)
	s.nodes.find(s.native, s.router.matches, s.group)
}

// awaitWorker begins a backoff if events wait. The group's next worker ends it.
func (s *groupSender) awaitWorker() {
	s.flight.dropExpired()
	if s.receiver.Rest() && !s.flight.hasWaitingRepeats() {
		return
	}
	s.receiver.Fail(delivery.Failure{Class: delivery.Unreachable, Err: delivery.ErrNoWorker})
	s.native.waitingSenders.add(s)
	s.findNodes()
	if len(s.nodes.list) > 0 { // it has come meanwhile
		s.native.waitingSenders.retry(s.group)
	}
}

// noticeWorker follows the arrival of a member.
func (s *groupSender) noticeWorker() {
	s.watching.Store(false)
	s.receiver.RetryNow()
	s.Ready(nil)
}

// sendRepeats sends the repeats that are due.
func (s *groupSender) sendRepeats() {
	for _, free := s.nodes.freePlaces(s.prefetch); free > 0 && s.flight.hasWaitingRepeats(); free-- {
		if !s.sendRepeat() {
			return
		}
	}
}

// sendRepeat reports whether it has sent a repeat.
func (s *groupSender) sendRepeat() bool {
	to, found := s.findTarget(true)
	if !found {
		return false
	}
	defer to.endStep()

	p := s.flight.nextRepeat()
	if p == nil {
		return false
	}
	ev, err := s.receiver.Load(p.event)
	if err != nil {
		s.flight.giveBack(p)
		s.Ready(nil)
		return false
	}
	s.deliver(ev, p, to)
	return true
}

// sendNew sends events from the backlog, and reports whether there may be more to send.
func (s *groupSender) sendNew() (more bool) {
	free, _ := s.nodes.freePlaces(s.prefetch)
	events, bytes := s.flight.roomForNew()
	events = min(events, free)
	if events <= 0 || bytes <= 0 {
		return false
	}
	to, found := s.findTarget(false)
	if !found {
		return false
	}
	defer to.endStep()

	events = min(events, to.room)
	s.taken = s.receiver.Take(s.taken[:0], events, min(bytes, stepBytes))
	for i, ev := range s.taken {
		if i > 0 {
			to = s.targetOfTaken()
		}
		s.deliver(ev, nil, to)
	}
	clear(s.taken)
	return len(s.taken) == events || !s.receiver.Rest()
}

// deliver sends an event to a target. p is nil for its first attempt.
func (s *groupSender) deliver(ev *delivery.Event, p *repeat, at target) {
	n, r := s.native, &s.router
	now := at.chosenAt
	a := &attempt{token: s.tokens.next(), flight: &s.flight, via: at.via, load: at.load, size: len(ev.Tail), repeat: p}
	if p == nil {
		a.place = &at.load.newEvents
		a.event = s.unload(ev)
	} else {
		a.place = &at.load.repeats
		a.event = p.event
		a.token.markRepeat()
	}
	s.reply = appendAnswerSubject(s.reply[:0], a.token, n.origin)
	m := s.converter.message(ev)
	m.Reply = s.reply
	bundle := r.bundle([]Msg{m}) // once the attempt is known, it can end and give up the event
	defer s.release(bundle)
	if !s.flight.begin(a, now) {
		return
	}
	if at.via == nil {
		_ = r.giveWorker(at.worker, &m, bundle, now) // the reply subject is valid
		return
	}
	at.via.putCopy(bundle, now, r.burst)
	if at.via.closed.Load() { // possibly before the attempt was known
		s.flight.cutOff(a)
	}
}

// unload returns the event by which the flight refers to ev, which stays readable.
func (s *groupSender) unload(ev *delivery.Event) *delivery.Event {
	held := s.receiver.Unload(ev)
	if held != ev {
		s.unloaded.Store(true)
	}
	return held
}

// release ends the use of a bundle. Unlike a publisher that must not wait, it never makes room by dropping the events of
// others: it began below the limit, and adds at most what a queue has room for.
func (s *groupSender) release(bundle *delivery.Event) {
	if s.router.wait {
		s.native.budget.Pace(bundle, s.router.burst)
	}
	bundle.Release()
}

// Recall returns the events in flight and the repeats to the backlog, so that a slow worker does not delay a hand-over.
func (s *groupSender) Recall() {
	if events := s.flight.forgetAll(); events != nil {
		s.receiver.Return(events)
		s.Ready(nil) // the window may have been full, so that the receiver awaits a call of Rest
	}
}

// Close implements [delivery.Sender].
func (s *groupSender) Close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.flight.close()
	s.native.waitingSenders.remove(s)
}

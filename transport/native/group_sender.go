package native

import (
	"errors"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"floe/topics/subject"
	"floe/transport/delivery"
)

// A node has at most this many events and bytes in flight for each durable queue group. One event may be larger.
const (
	groupWindow      = 256
	groupWindowBytes = 8 << 20
)

var (
	errNak        = errors.New("the worker has called Nak")
	errTerminated = errors.New("the worker has called Term")
	errWorkerGone = errors.New("the worker, or the connection to its node, is gone")
)

// attempt is one delivery of an event to a worker.
type attempt struct {
	token  token
	sender *groupSender
	via    *outlet // nil for a worker of this node

	// Guarded by sender.mu.
	event    *delivery.Event // nil once the attempt is overdue, and counts only as load
	size     int
	deadline int64 // see Budget.Now
}

// groupSender gives the backlog of a durable queue group to its workers. It implements [delivery.Sender].
type groupSender struct {
	native   *Native
	receiver *delivery.Receiver
	topic    string
	group    string
	due      atomic.Bool // a burst is going to call Flush

	// Used only by the goroutine that has set running.
	router    router
	converter converter
	sites     []site
	taken     []*delivery.Event
	reply     []byte

	mu       sync.Mutex
	running  bool // a goroutine is in send
	again    bool // and must call it once more
	closed   bool
	attempts []*attempt  // oldest first
	inFlight int         // attempts that are not overdue
	bytes    int         // of those
	refusing *site       // the source of the last Nak, if any; only its via is set
	excused  []uint32    // checksums of the last events that were returned
	lastAck  int64       // when a worker last acknowledged an event; see Budget.Now
	timer    *time.Timer // expires no later than the first deadline; nil if it is not running
}

// site is a node with members of the group.
type site struct {
	via           *outlet // nil for this node
	members, load int64
	stalled       bool
}

// GroupSender returns the sender for a durable queue group of a topic. The cluster must be at [fsm.Version10] or later.
func (n *Native) GroupSender(r *delivery.Receiver, topic, group string) delivery.Sender {
	s := &groupSender{native: n, receiver: r, topic: topic, group: group}
	s.router = router{native: n, burst: new(delivery.Burst)}
	s.router.envelope = envelope{subject.Append(nil, topic), []byte(group), hopsEvent}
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
		go s.Flush()
	}
}

// Flush implements [delivery.Flusher]. It sends what the window allows, unless another goroutine is doing so.
func (s *groupSender) Flush() {
	s.due.Store(false)
	s.mu.Lock()
	s.again = s.running
	start := !s.running && !s.closed
	s.running = s.running || start
	s.mu.Unlock()
	if !start {
		return
	}
	s.send()
	s.mu.Lock()
	again := s.again
	s.running, s.again = false, false
	s.mu.Unlock()
	if again {
		s.Ready(nil) // the caller has its own connection to serve
	}
}

// send takes events until the window is full or none is left.
func (s *groupSender) send() {
	defer s.router.burst.Flush()
	defer func() { clear(s.router.matches) }()
	s.findSites()
	if len(s.sites) == 0 {
		if !s.receiver.Rest() {
			s.awaitWorker()
		}
		return
	}
	for events, bytes := s.room(); events > 0 && bytes > 0; events, bytes = s.room() {
		s.taken = s.receiver.Take(s.taken[:0], events, bytes)
		for _, ev := range s.taken {
			s.deliver(ev)
		}
		clear(s.taken)
		if len(s.taken) < events && s.receiver.Rest() {
			return
		}
	}
}

// awaitWorker begins a backoff, which the group's next worker ends.
func (s *groupSender) awaitWorker() {
	s.receiver.Fail(delivery.Failure{Class: delivery.Unreachable, Err: delivery.ErrNoWorker})
	s.native.workerless.add(s)
	s.findSites()
	if len(s.sites) > 0 { // it has come meanwhile
		s.native.workerless.retry(s.group)
	}
}

func (s *groupSender) room() (events, bytes int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return groupWindow - s.inFlight, groupWindowBytes - s.bytes
}

// findSites sets s.sites and the router's matches. Nodes behind a stalled stream count only if there is no other.
// The order is random, except that the source of the last Nak comes last.
func (s *groupSender) findSites() {
	s.router.matches = s.native.subjects.Match(s.router.matches[:0], s.router.subject)
	s.sites = s.sites[:0]
	for _, member := range s.router.matches {
		if member.group != s.group {
			continue
		}
		if i := s.siteOf(member.outlet); i >= 0 {
			s.sites[i].members += member.weight.Load()
		} else if answers, stalled := s.native.pathTo(member.outlet); answers {
			s.sites = append(s.sites, site{via: member.outlet, members: member.weight.Load(), stalled: stalled})
		}
	}
	if slices.ContainsFunc(s.sites, func(at site) bool { return !at.stalled }) {
		s.sites = slices.DeleteFunc(s.sites, func(at site) bool { return at.stalled })
	}
	if len(s.sites) < 2 {
		return
	}
	rand.Shuffle(len(s.sites), func(i, j int) { s.sites[i], s.sites[j] = s.sites[j], s.sites[i] })
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, a := range s.attempts {
		if i := s.siteOf(a.via); i >= 0 {
			s.sites[i].load++
		}
	}
	if s.refusing == nil {
		return
	}
	if i, last := s.siteOf(s.refusing.via), len(s.sites)-1; i >= 0 {
		s.sites[i], s.sites[last] = s.sites[last], s.sites[i]
	}
}

func (s *groupSender) siteOf(via *outlet) int {
	return slices.IndexFunc(s.sites, func(at site) bool { return at.via == via })
}

// pathTo reports whether the workers behind an outlet can answer, and whether either direction is stalled. Answers need a
// stream from their node, so the first call has the streams opened. o is nil for this node.
func (n *Native) pathTo(o *outlet) (answers, stalled bool) {
	if o == nil {
		return true, false
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.awaitsAnswers {
		n.awaitsAnswers = true
		n.seq++
		n.addInlets()
		n.notifyChanged()
	}
	in := n.inlets[o.node]
	return in != nil && in.acked > 0, in.isStalled() || o.stall.active.Load()
}

// deliver sends an event to the first node with the fewest attempts per member.
func (s *groupSender) deliver(ev *delivery.Event) {
	at := &s.sites[0]
	for i := range s.sites {
		if other := &s.sites[i]; other.load*at.members < at.load*other.members {
			at = other
		}
	}
	at.load++
	n, r := s.native, &s.router
	a := &attempt{token: newToken(), sender: s, via: at.via, event: ev, size: len(ev.Tail)}
	s.reply = appendAnswerSubject(s.reply[:0], a.token, n.origin)
	m := s.converter.message(ev)
	m.Reply = s.reply
	bundle := r.bundle([]Msg{m}) // once the attempt is known, it can fail and give up the event
	defer r.release(bundle)
	if !s.begin(a) {
		return
	}
	if at.via == nil {
		_ = r.giveWorker(&m, bundle) // the reply subject is valid
		return
	}
	at.via.put(item{0, bundle}, n.budget.Now(), r.burst)
	if at.via.closed.Load() { // possibly before the attempt was known
		s.conclude(a, verdictGone, nil)
	}
}

// begin records an attempt, unless the sender is closed.
func (s *groupSender) begin(a *attempt) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inFlight++
	s.bytes += a.size
	if s.closed {
		return false
	}
	timeout := s.native.config.AckTimeout
	a.deadline = s.native.budget.Now() + int64(timeout)
	s.attempts = append(s.attempts, a)
	s.native.attempts.add(a)
	if s.timer == nil {
		s.timer = time.AfterFunc(timeout, s.expire)
	}
	return true
}

// release takes the event of an attempt out of the window, and returns it. It returns nil for an overdue attempt. s.mu must
// be held.
func (s *groupSender) release(a *attempt) *delivery.Event {
	ev := a.event
	if ev != nil {
		a.event = nil
		s.inFlight--
		s.bytes -= a.size
	}
	return ev
}

// conclude applies a verdict. b may be nil.
func (s *groupSender) conclude(a *attempt, v verdict, b *delivery.Burst) {
	if v == verdictWorking {
		s.restart(a)
		return
	}
	s.mu.Lock()
	ev := s.release(a)
	if v == verdictDone && ev != nil {
		s.lastAck = s.native.budget.Now()
	}
	if v == verdictFailed {
		s.refusing = &site{via: a.via}
	}
	if i := slices.Index(s.attempts, a); i >= 0 {
		s.attempts = slices.Delete(s.attempts, i, i+1)
	}
	s.mu.Unlock()
	s.native.attempts.remove(a)
	switch {
	case ev == nil:
		return
	case v == verdictDone:
		s.receiver.DoneWith(ev)
	case v == verdictTerminated:
		go func() {
			s.receiver.SetAside(ev, errTerminated)
			s.Ready(nil)
		}()
	case v == verdictReturned && s.excuse(ev):
		s.receiver.Return([]*delivery.Event{ev})
	case v == verdictFailed:
		s.fail(errNak, ev)
	default:
		s.fail(errWorkerGone, ev)
	}
	s.Ready(b)
}

// excuse reports whether an event is lost for the first time. A worker that handles events concurrently can crash on any of
// them, so the second loss is a failure.
func (s *groupSender) excuse(ev *delivery.Event) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.excuseLocked(ev)
}

func (s *groupSender) excuseLocked(ev *delivery.Event) bool {
	sum := crc32.ChecksumIEEE(ev.Tail)
	if slices.Contains(s.excused, sum) {
		return false
	}
	if len(s.excused) == groupWindow {
		s.excused = s.excused[1:]
	}
	s.excused = append(s.excused, sum)
	return true
}

// fail has events repeated. Unlike an Ice exception, a refusal never drops them.
func (s *groupSender) fail(cause error, events ...*delivery.Event) {
	s.receiver.Reject(delivery.Failure{Class: delivery.Unreachable, Err: cause}, events...)
}

// restart starts the time of an attempt again.
func (s *groupSender) restart(a *attempt) {
	timeout := s.native.config.AckTimeout
	s.mu.Lock()
	current := a.event != nil
	if current {
		a.deadline = s.native.budget.Now() + int64(timeout)
	}
	s.mu.Unlock()
	if current {
		_ = s.receiver.Unanswered(0, timeout) // for the status; a reply that is due since now cannot be late
	}
}

// expire ends the attempts whose time is up, and forgets those that have been overdue for long enough. If the group has
// acknowledged other events meanwhile, one worker probably hangs, so its events count as lost. Failed events would be repeated
// one at a time, while the healthy workers idle.
func (s *groupSender) expire() {
	s.mu.Lock()
	timeout, now := int64(s.native.config.AckTimeout), s.native.budget.Now()
	next := now + timeout
	var late, lost []*delivery.Event
	s.attempts = slices.DeleteFunc(s.attempts, func(a *attempt) (forget bool) {
		switch {
		case a.deadline > now:
			next = min(next, a.deadline)
		case a.event != nil:
			othersWork := s.lastAck > a.deadline-timeout
			ev := s.release(a)
			if othersWork && s.excuseLocked(ev) {
				lost = append(lost, ev)
			} else {
				late = append(late, ev)
			}
			a.deadline = now + (overdueFor-1)*timeout
		default:
			s.native.attempts.remove(a)
			return true
		}
		return false
	})
	if len(s.attempts) == 0 {
		s.timer = nil
	} else {
		s.timer.Reset(time.Duration(next - now))
	}
	s.mu.Unlock()
	if lost != nil {
		s.native.log.Warn("a worker has not answered, so its events are repeated", "topic", s.topic, "group", s.group,
			"events", len(lost), "error", delivery.ErrNoAck)
		s.receiver.Return(lost)
	}
	if late != nil {
		s.fail(delivery.ErrNoAck, late...)
	}
	if lost != nil || late != nil {
		s.Ready(nil)
	}
}

// forgetAll ends all attempts, and returns their events, oldest first.
func (s *groupSender) forgetAll() (events []*delivery.Event) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, a := range s.attempts {
		s.native.attempts.remove(a)
		if ev := s.release(a); ev != nil {
			events = append(events, ev)
		}
	}
	s.attempts = nil
	return events
}

// Recall returns the events in flight to the backlog, so that a slow worker does not delay a hand-over.
func (s *groupSender) Recall() {
	if events := s.forgetAll(); events != nil {
		s.receiver.Return(events)
		s.Ready(nil) // the window may have been full, so that the receiver awaits a call of Rest
	}
}

// Close implements [delivery.Sender].
func (s *groupSender) Close() {
	s.mu.Lock()
	s.closed = true
	if s.timer != nil {
		s.timer.Stop()
	}
	s.mu.Unlock()
	s.forgetAll()
	s.native.workerless.remove(s)
}

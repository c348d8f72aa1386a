package client

import (
	"sync"
	"time"
)

// line shares one connection's window among the links that use it. They take turns, so a quiet link does not wait for the
// backlog of a busy one. No other lock is taken while mu is held.
type line struct {
	mu      sync.Mutex
	window  lineWindow
	peer    peerKind
	trip    time.Duration // of the last request that was answered
	waiting []*link       // oldest first
	waits   map[*link]bool
}

// peerKind is what the replies on a connection have shown about the receiver.
type peerKind int

const (
	peerUnknown peerKind = iota
	// peerSerial is an IceStorm or an older floe. Each link has one request in flight, and the window does not apply.
	peerSerial
	// peerPipelined executes the requests of a link in order.
	peerPipelined
)

// turn is a link's permission to send one request.
type turn struct {
	bytes     int // the size of a full request, or 0 if the window does not apply
	inFlight  int // bytes of all links
	idleTrip  time.Duration
	lateAfter time.Duration // the age at which a request should long have had its reply
}

// admit gives a link its turn, or else queues it for next. Only the connection's writer calls it.
func (l *line) admit(s *link) (t turn, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	w := &l.window
	t = turn{inFlight: w.inFlight, idleTrip: w.idleTrip, lateAfter: 2 * w.expectedTrip()}
	if l.peer == peerSerial || s.origin == "" {
		return t, true
	}
	if !w.open() {
		l.wait(s)
		return t, false
	}
	t.bytes = w.requestSize(1 + len(l.waiting))
	return t, true
}

func (l *line) wait(s *link) {
	if l.waits == nil {
		l.waits = map[*link]bool{}
	}
	if !l.waits[s] {
		l.waits[s] = true
		l.waiting = append(l.waiting, s)
	}
}

// next returns the link that has waited longest, or nil if none may send now.
func (l *line) next() *link {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.hasNext() {
		return nil
	}
	s := l.waiting[0]
	l.waiting[0] = nil
	l.waiting = l.waiting[1:]
	delete(l.waits, s)
	return s
}

func (l *line) hasNext() bool {
	return len(l.waiting) > 0 && (l.peer == peerSerial || l.window.open())
}

func (l *line) send(bytes int, now time.Time) departure {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.window.send(bytes, now)
}

// answer records a reply, and reports whether a waiting link may send now.
func (l *line) answer(d departure, peer peerKind, limit int) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	l.window.answer(d, now, limit)
	l.trip = now.Sub(d.at)
	if peer != peerUnknown {
		l.peer = peer
	}
	return l.hasNext()
}

// answersBy reports whether a request that is sent now should have its reply by then, even if the window doubles.
func (l *line) answersBy(deadline time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return 2*l.trip < time.Until(deadline)
}

// lineSilence is the least time without a reply after which a line is overdue.
const lineSilence = 10 * time.Second

// overdue reports whether the line has been silent for far longer than its requests should take. A load balancer can keep
// a dead connection open, and a new connection to the same node repeats no event.
func (l *line) overdue(silence time.Duration) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.peer == peerPipelined && silence > lineSilence+4*l.window.expectedTrip()
}

// windowLimit returns the largest window of one line. All lines together get about a quarter of the queues' memory,
// because events in flight cannot move to the spool.
func (c *Client) windowLimit() int {
	return min(maxWindow, c.config.QueueMemory/4/max(2, c.homes.count()))
}
